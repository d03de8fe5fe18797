// Checks the workflows and action.yml, then plays the steps of the action like GitHub's runner: for a pull request that
// is right, one that breaks the example store, and one that breaks its client. Started by .ci/workflows.
//   node .ci/workflows.mjs FOLDER-FOR-ALL-FILES BINARY

import { spawnSync } from 'node:child_process';
import { chmodSync, cpSync, existsSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import assert from 'node:assert/strict';

const [scratch, binary] = process.argv.slice(2);
const require = createRequire(`${scratch}/`);
const yaml = require('yaml');
const lint = await require('actionlint').createLinter();

const action = yaml.parse(readFileSync('action.yml', 'utf8'));
const workflows = readdirSync('.github/workflows').map((name) => [name, readFileSync(`.github/workflows/${name}`, 'utf8')]);
// actionlint knows only workflows, but the steps of an action are like those of a job.
const job = { 'runs-on': 'ubuntu-24.04', steps: action.runs.steps };
const inputs = Object.fromEntries(Object.keys(action.inputs).map((name) => [name, { type: 'string' }]));
workflows.push(['action.yml', yaml.stringify({ on: { workflow_call: { inputs } }, jobs: { action: job } })]);
for (const [name, text] of workflows) {
  // The package is older than today's runners.
  const found = lint(text, name).filter(({ kind }) => kind !== 'runner-label');
  assert.deepEqual(found, [], name);
}
for (const { run = '' } of action.runs.steps) assert(!run.includes('${{'), 'input reaches the shell only as a variable');

const home = resolve(scratch, 'home');
const cache = resolve(scratch, 'cache');
const tools = resolve(scratch, 'tools');
mkdirSync(home);
mkdirSync(tools);
const tool = (name, script) => {
  writeFileSync(`${tools}/${name}`, `#!/bin/sh\n${script}\n`);
  chmodSync(`${tools}/${name}`, 0o755);
};
if (spawnSync('sudo', ['true']).error) tool('sudo', 'exec "$@"');
tool('rustup', ':');
tool('cargo', `[ -f "$5/Cargo.toml" ] && cp ${binary} ~/.quorate/bin/quorate && touch ~/built`);

// What the actions of others do.
const others = {
  'actions/cache/restore@v6': () => {
    if (!existsSync(cache)) return {};
    cpSync(cache, `${home}/.quorate`, { recursive: true });
    return { 'cache-hit': 'true' };
  },
  'actions/cache/save@v6': () => cpSync(`${home}/.quorate`, cache, { recursive: true }),
  'actions/upload-artifact@v7': ({ path }, folder) => {
    const { stdout } = spawnSync('bash', ['-c', `ls ${path.split('\n').join(' ')}`], { cwd: folder, encoding: 'utf8' });
    return { files: stdout, 'artifact-url': stdout && 'https://github.example/artifact' };
  },
};

/** Plays the action in a folder. Returns its exit code, its summary, and the outputs of its steps. */
function play(folder, run, ref = 'v1') {
  const file = (name) => resolve(scratch, name);
  const names = ['GITHUB_OUTPUT', 'GITHUB_PATH', 'GITHUB_STEP_SUMMARY'];
  for (const name of names) writeFileSync(file(name), '');
  rmSync(`${home}/.quorate`, { recursive: true, force: true });
  const context = {
    inputs: { run },
    github: { server_url: `file://${scratch}`, action_repository: 'owner/quorate', action_ref: ref, job: 'test' },
    strategy: { 'job-index': 0 },
    steps: {},
  };
  const value = (path) => path.trim().split('.').reduce((object, name) => object?.[name], context) ?? '';
  const filled = (text) => text.replace(/\$\{\{(.*?)\}\}/g, (_, path) => value(path));
  let code = 0;
  const holds = (condition) => {
    if (condition === 'failure()') return code !== 0;
    const [, path, expected] = condition.match(/^(\S+) != '(.*)'$/);
    return value(path) !== expected;
  };
  for (const step of action.runs.steps) {
    const conditions = step.if?.split(' && ') ?? [];
    if ((code && !conditions.includes('failure()')) || !conditions.every(holds)) continue;
    const given = Object.fromEntries(Object.entries(step.with ?? step.env ?? {}).map(([name, text]) => [name, filled(`${text}`)]));
    let outputs = step.uses && others[step.uses](given, folder);
    if (step.run) {
      writeFileSync(file('GITHUB_OUTPUT'), '');
      const env = {
        ...process.env, ...given, ...Object.fromEntries(names.map((name) => [name, file(name)])), HOME: home,
        PATH: `${tools}:${process.env.PATH}`, GITHUB_ACTION_PATH: resolve('.'), RUNNER_OS: 'Linux', RUNNER_ARCH: 'X64',
        RUNNER_TEMP: tools,
      };
      const options = { cwd: folder, env, stdio: ['ignore', 'inherit', 'inherit'] };
      const ended = spawnSync('bash', ['--noprofile', '--norc', '-eo', 'pipefail', '-c', step.run], options);
      code ||= ended.status;
      const lines = readFileSync(file('GITHUB_OUTPUT'), 'utf8').trim().split('\n');
      outputs = Object.fromEntries(lines.map((line) => line.split('=')));
    }
    if (step.id) context.steps[step.id] = { outputs };
  }
  return { code, summary: readFileSync(file('GITHUB_STEP_SUMMARY'), 'utf8'), steps: context.steps };
}

/** Makes a copy of the example store, after a pull request that replaces a part of one file. */
function pullRequest(name, file, before, after) {
  const folder = resolve(scratch, name);
  cpSync('examples/store', folder, { recursive: true });
  const text = readFileSync(`${folder}/${file}`, 'utf8');
  assert(text.includes(before), `${file} has no ${before}`);
  writeFileSync(`${folder}/${file}`, text.replace(before, after));
  return folder;
}

/** Returns the names of the test cases that failed. */
const failures = (folder) =>
  [...readFileSync(`${folder}/out/junit.xml`, 'utf8').matchAll(/ name="([^"]*)"><failure/g)].map(([, name]) => name);

const options = '--nemesis partition --nemesis-interval 1s -t 3 --junit out/junit.xml';

// There is no release, so the first run builds the binary.
const right = pullRequest('right', 'store.py', 'COPY_EVERY = 0.02', 'COPY_EVERY = 0.01');
let played = play(right, `store.toml --for 1s ${options}`);
assert.equal(played.code, 0);
assert(existsSync(`${home}/built`));
assert.match(played.summary, /^### VALID: store showed no violation/);
assert.deepEqual(failures(right), []);

// The binary comes from the cache. "Nodes answer reads themselves, which is faster."
const broken = pullRequest('broken', 'store.py', 'if not is_primary and options.reads == "primary"', 'if False');
played = play(broken, `store.toml --repeat 5\n ${options} --workload-opt 'keys=3'`);
assert.equal(played.code, 1);
assert.equal(played.steps.cache.outputs['cache-hit'], 'true');
assert.match(played.summary, /^### INVALID: A read of k\d+ returned [^]*client \d[^]*quorate run store.toml [^]*Download the report/);
assert.match(played.steps.reports.outputs.files, /report.html/);
assert.deepEqual(failures(broken), ['linearizable']);
console.log(`\nThe summary of the broken pull request:\n\n${played.summary}`);

// A release is downloaded. No operation reaches the store, so nothing was tested.
rmSync(cache, { recursive: true });
rmSync(`${home}/built`);
const version = readFileSync('Cargo.toml', 'utf8').match(/^version = "(.*)"/m)[1];
const release = resolve(scratch, `owner/quorate/releases/download/v${version}`);
const name = `quorate-${spawnSync('uname', ['-m'], { encoding: 'utf8' }).stdout.trim()}-unknown-linux-gnu`;
mkdirSync(`${release}/${name}`, { recursive: true });
cpSync(binary, `${release}/${name}/quorate`);
spawnSync('tar', ['-czf', `${name}.tar.gz`, name], { cwd: release });
const idle = pullRequest('idle', 'client.py', 'answer = execute(', 'answer = {"type": "fail"} if operation["value"] else execute(');
played = play(idle, `store.toml ${options} --recovery 10s`);
assert.equal(played.code, 2);
assert(!existsSync(`${home}/built`));
assert.match(played.summary, /^### UNKNOWN: /);
assert.deepEqual(failures(idle), ['the load was real']);
