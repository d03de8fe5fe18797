//! Loads a history from a run folder or a history file.

use super::deadline::Pause;
use super::{Deadline, Request, grep};
use crate::errln;
use crate::plan::Plan;
use crate::run::remarks;
use crate::run::results::{self, file};
use crate::terminal::output::is_same;
use crate::usage::{file_error, usage_error, usage_error_from};
use anyhow::{Context, Result, ensure};
use flate2::bufread::MultiGzDecoder;
use quorate_checkers::ambiguity;
use quorate_checkers::format::{self, Format};
use quorate_checkers::history::jsonl::LINE_MAX;
use quorate_checkers::history::{
    ASKS, EventType, History, HistoryError, OpView, ParsedHistory, ReadError, ReadErrorKind,
};
use quorate_checkers::invariants::feed;
use quorate_checkers::value::Value;
use quorate_checkers::verdict::Verdict;
use std::fs;
use std::io::{self, BufRead, Read, Write};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

/// A history with its origin.
#[derive(Debug, Default)]
pub struct LoadedHistory {
    /// The history.
    pub history: History,
    /// The plan in the same folder, if any.
    pub plan: Option<Plan>,
    /// The run folder, if it is a run.
    pub folder: Option<PathBuf>,
    /// Notes for the user on how the history was read.
    pub notes: Vec<String>,
    /// Missing or damaged parts of the run.
    pub missing: Vec<String>,
}

impl LoadedHistory {
    /// Prints everything that the user should know before the verdict.
    pub fn print_notes(&self) {
        for note in self.notes.iter().chain(&self.missing) {
            errln!("{note}");
        }
        // Unix times in milliseconds look like this.
        let ends = [self.history.events().first(), self.history.events().last()];
        let [first, last] = ends.map(|event| event.map_or(0, |event| event.time().0));
        let is_part = ends[0].is_some_and(|event| event.field("from-start").is_some());
        if first.checked_ilog10() == Some(12) && last < first + 1_000_000 && !is_part {
            errln!("the history lasts less than 1 ms; `time` must be in nanoseconds");
        }
    }

    /// Checks the history. The verdict notes the parts of the run that are missing.
    pub fn check(&self, request: &Request) -> Verdict {
        let interrupted = remarks::of(&self.history, self.plan.as_ref());
        let restarts = self.run().and_then(|(plan, folder)| remarks::restarts(plan, folder));
        let undecided = self.unclear(!super::is_storm(request)).map(super::undecided);
        let mut verdict = undecided.unwrap_or_else(|| super::check(&self.history, request));
        verdict.notes.extend(self.missing.iter().cloned().chain(interrupted).chain(restarts));
        verdict
    }

    /// Returns why no model can be decided, if the key or the value of an operation is missing.
    /// Other fields cannot take their place unless the check `needs_values`.
    pub fn unclear(&self, needs_values: bool) -> Option<String> {
        // The reader marks such a history, so others need no pass over their operations.
        let mark = self.history.events().first()?.field("excerpt");
        let Some(op) = mark.and_then(|_| without_argument(&self.history)) else {
            return needs_values.then(|| ambiguity::misnamed_field(&self.history))?;
        };
        Some(format!(
            "The {} of client {} lacks its invocation, so its argument is unknown. Check the \
             history with its invocations",
            op.f(),
            op.process()
        ))
    }

    /// Returns the plan and the folder, if this is a whole run.
    pub fn run(&self) -> Option<(&Plan, &Path)> {
        self.plan.as_ref().zip(self.folder.as_deref())
    }
}

/// The file name that means stdin.
pub const STDIN: &str = "-";

/// Loads a history like [`load_path`], or the newest run in `runs` if `named` is `None`.
pub fn load(runs: &Path, named: Option<&Path>, format: Option<Format>) -> Result<LoadedHistory> {
    if named.is_none() && !results::is_run(&runs.join("latest")) {
        let hint = "start one with `quorate run raft-kv`";
        return Err(usage_error(format!("no runs in {} yet; {hint}", runs.display())));
    }
    load_path(named.unwrap_or(runs), format)
}

/// Loads a run folder or a history file (`-` is stdin). Only files need a `format`, and only if it
/// cannot be detected.
pub fn load_path(path: &Path, format: Option<Format>) -> Result<LoadedHistory> {
    let path: &Path = &newest(path);
    let why = if !path.exists() && path != Path::new(STDIN) {
        format!("{}: no such file or folder", path.display())
    } else if !path.is_dir() {
        return load_file(path, format, None);
    } else if results::is_run(path) {
        let run = load_run(&results::resolve(path));
        // The history of another tool is not as strict as that of a run.
        let is_ours = run.is_ok() || path.join(file::PLAN).exists();
        return if is_ours { run } else { load_file(&path.join(file::HISTORY), format, None) };
    } else if let Some(ParsedHistory { history, notes }) = read_folder(path)? {
        return Ok(LoadedHistory { history, notes, ..LoadedHistory::default() });
    } else if let Some(file) = jepsen_history(path) {
        return load_file(&file, format, None);
    } else if let Some(report) = first_report(path) {
        format!("name the folder of one etcd report, such as {}", report.display())
    } else {
        format!("{} is not a run folder: it contains no {}", path.display(), file::HISTORY)
    };
    Err(usage_error(why))
}

/// Follows the link to the newest run, if the path has one, as our results and Jepsen's store do.
fn newest(path: &Path) -> PathBuf {
    let link = path.join("latest");
    if link.is_dir() { link } else { path.to_owned() }
}

/// Loads a history like [`load_path`], applies its `init` operations, and starts the clock of its
/// check. Returns `None` if the time is up before that is done.
pub fn to_check(
    path: &Path,
    format: Option<Format>,
    timeout: Duration,
) -> Result<Option<(LoadedHistory, Deadline)>> {
    let is_stream = path == Path::new(STDIN) || path.exists() && !path.is_file() && !path.is_dir();
    let path = path.to_owned();
    let (loaded, deadline) = Deadline::begin(timeout, move |pause| -> Result<LoadedHistory> {
        // A pipe may come from a test that is still running, so the clock starts at its end.
        let mut loaded = match is_stream.then_some(pause) {
            None => load_path(&path, format)?,
            pause => load_file(&path, format, pause)?,
        };
        loaded.history.apply_setup();
        Ok(loaded)
    });
    Ok(loaded.transpose()?.map(|loaded| (loaded, deadline)))
}

/// Loads the run in exactly this folder.
pub fn load_run(folder: &Path) -> Result<LoadedHistory> {
    // The last line of a run that crashed may be incomplete.
    let path = folder.join(file::HISTORY);
    let ParsedHistory { history, notes } = read(&path, Some(Format::Jsonl), true, None)?;
    let torn = notes.into_iter().map(|note| format!("{}: {note}", path.display()));
    let mut missing: Vec<String> = torn.collect();
    let plan = folder.join(file::PLAN);
    let plan = if plan.is_file() {
        load_plan(&plan, &mut missing)
    } else {
        missing.push(format!("{}: no such file{NO_PLAN}", plan.display()));
        None
    };
    let folder = Some(folder.to_path_buf());
    Ok(LoadedHistory { history, plan, folder, notes: Vec::new(), missing })
}

/// The consequence of a missing plan, for messages.
const NO_PLAN: &str = "; reading the history without its plan";

fn load_file(path: &Path, format: Option<Format>, pause: Option<Pause>) -> Result<LoadedHistory> {
    let (plan, mut missing) = (path.with_file_name(file::PLAN), Vec::new());
    let is_of_run = path.ends_with(file::HISTORY) && plan.is_file();
    let plan = if is_of_run { load_plan(&plan, &mut missing) } else { None };
    let ParsedHistory { history, notes } = read(path, format, false, pause)?;
    Ok(LoadedHistory { history, plan, folder: None, notes, missing })
}

/// Loads the plan of a run. Problems with it are added to `missing`, and do not prevent a check.
fn load_plan(path: &Path, missing: &mut Vec<String>) -> Option<Plan> {
    let plan = results::parse_plan(path, results::read(path));
    plan.inspect_err(|why| missing.push(format!("{why}{NO_PLAN}"))).ok()
}

/// Fails if writing `output` would destroy the history at `input`, or its plan.
pub fn protect(input: &Path, output: &Path) -> Result<()> {
    let why = format!("input and output are the same file, {}; name another", output.display());
    let input = if input == Path::new(STDIN) { PathBuf::from("/dev/stdin") } else { newest(input) };
    let own = Some(input.join(file::HISTORY)).filter(|file| file.is_file());
    let mut files = vec![own.or_else(|| jepsen_history(&input)).unwrap_or_else(|| input.clone())];
    files.push(files[0].with_file_name(file::PLAN));
    let parts = [numbered::<u64>(&input, "T", ".log"), etcd_files(&input)];
    files.extend(parts.into_iter().flat_map(Result::unwrap_or_default).map(|(_, path)| path));
    if files.iter().any(|file| is_same(file, output)) { Err(usage_error(why)) } else { Ok(()) }
}

/// Returns the history file in a folder that Jepsen stored, if it is one.
fn jepsen_history(folder: &Path) -> Option<PathBuf> {
    // After a crash, the log has events that the binary file lacks.
    let names = ["history.edn", "history.edn.gz", "history.txt", "jepsen.log", "test.jepsen"];
    names.into_iter().map(|name| folder.join(name)).find(|path| path.is_file())
}

/// Reads a folder with the session logs `T<n>.log` of Cobra, or with the folders `client-<n>` of
/// etcd's robustness tests. Returns `None` if it has neither.
fn read_folder(folder: &Path) -> Result<Option<ParsedHistory>> {
    // Without one of the files, the others would show anomalies, or hide them.
    let reports = etcd_files(folder)?;
    for extension in ["bz2", "gz", "xz", "zst"] {
        let logs = numbered::<u64>(folder, "T", &format!(".log.{extension}"))?.into_iter();
        let parts = reports.iter().map(|it| it.1.with_added_extension(extension));
        let mut packed = logs.map(|it| it.1).chain(parts);
        if let Some(file) = packed.find(|it| it.exists() && !it.with_extension("").exists()) {
            return Err(usage_error(format!("{} is compressed; unpack it first", file.display())));
        }
    }
    let logs = numbered(folder, "T", ".log")?;
    if !logs.is_empty() {
        let logs = logs.into_iter().map(open_numbered).collect::<Result<Vec<_>>>()?;
        let mut read = format::read_cobra(logs).map_err(usage_error_from)?;
        if !read.history.has_gaps() {
            read.history.set_initial(Value::Null);
        }
        return Ok(Some(read));
    }
    // A file that cannot be read is an error, because its writes would seem to come from nowhere.
    let is_absent = |path: &Path| {
        let error = path.symlink_metadata().err().map(|error| error.kind());
        matches!(error, Some(io::ErrorKind::NotFound | io::ErrorKind::NotADirectory))
            && path.parent().is_some_and(Path::exists)
    };
    let mut files = reports.into_iter().filter(|(_, path)| !is_absent(path)).peekable();
    if files.peek().is_none() {
        return Ok(None);
    }
    // A report may have more files than a process can keep open.
    let mut error = None;
    let files = files.map_while(|file| open_numbered(file).map_err(|it| error = Some(it)).ok());
    let read = format::etcd::read(files).map_err(usage_error_from);
    error.map_or(read.map(Some), Err)
}

/// Returns the files that the clients in a report of etcd may have written.
fn etcd_files<N: FromStr + Ord + Copy>(folder: &Path) -> Result<Vec<(N, PathBuf)>> {
    let files = numbered::<N>(folder, "client-", "")?.into_iter().flat_map(|(client, folder)| {
        ["operations.json", "watch.json"].map(|name| (client, folder.join(name)))
    });
    Ok(files.collect())
}

/// Returns the first subfolder that holds a report of etcd.
fn first_report(folder: &Path) -> Option<PathBuf> {
    let has_clients = |path: &PathBuf| etcd_files::<u32>(path).is_ok_and(|it| !it.is_empty());
    fs::read_dir(folder).ok()?.flatten().map(|entry| entry.path()).filter(has_clients).min()
}

/// Returns the entries of a folder whose names have a number between these parts, in its order.
fn numbered<N: FromStr + Ord>(folder: &Path, start: &str, end: &str) -> Result<Vec<(N, PathBuf)>> {
    let message = || format!("cannot read {}", folder.display());
    let mut found = Vec::new();
    for path in results::list(folder).with_context(message)? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let number = name.strip_prefix(start).and_then(|rest| rest.strip_suffix(end)?.parse().ok());
        found.extend(number.map(|number| (number, path)));
    }
    found.sort_unstable();
    Ok(found)
}

fn open_numbered<N>((number, path): (N, PathBuf)) -> Result<(N, String, fs::File)> {
    let origin = path.display().to_string();
    let cannot = |error| usage_error(format!("{origin}: cannot be read: {error}"));
    let file = results::open(&path).map_err(cannot)?;
    Ok((number, origin, file))
}

/// The first bytes of gzip data.
const GZIP: [u8; 2] = [0x1f, 0x8b];

/// The number of bytes needed to detect a file's format.
const HEAD: usize = 256;

/// The maximum length of a text from a stream that must be in memory as a whole.
const TEXT_MAX: usize = 1 << 30;

/// The maximum length of a text that is read again without the marks of `grep`.
const GREP_MAX: usize = 64 << 20;

/// Compressed files may become this many times longer. Histories shrink to a twentieth; more than
/// this is a file that was made to fill the memory.
const PACKED_MAX: usize = 200;

/// The source of a history, which may be read twice.
enum Source<'a> {
    File(&'a Path),
    /// An input that can be read only once: stdin, a pipe or a device.
    Stream(Replay),
}

impl Source<'_> {
    /// Opens a file or stdin, and returns it with its name for messages.
    fn of(path: &Path, pause: Option<Pause>) -> Result<(Source<'_>, String)> {
        if path == Path::new(STDIN) {
            return Ok((Source::Stream(Replay::new(io::stdin(), pause)), "stdin".to_owned()));
        }
        let origin = path.display().to_string();
        let cannot = |error| file_error(error, format!("cannot read {origin}"));
        let file = fs::File::open(path).map_err(cannot)?;
        let source = if file.metadata().map_err(cannot)?.is_file() {
            Source::File(path)
        } else {
            Source::Stream(Replay::new(file, pause))
        };
        Ok((source, origin))
    }

    /// Returns the content from its beginning, decompressed if necessary, and whether it was
    /// compressed.
    fn open(&mut self) -> io::Result<(Box<dyn Read + Send + '_>, bool)> {
        let mut input: Box<dyn BufRead + Send> = match self {
            Source::File(path) => Box::new(io::BufReader::new(fs::File::open(path)?)),
            Source::Stream(replay) => Box::new(io::BufReader::new(replay.rewind()?)),
        };
        let packed = input.fill_buf()?.starts_with(&GZIP);
        let unpacked: Box<dyn Read + Send> =
            if packed { Box::new(GzipReader(MultiGzDecoder::new(input))) } else { Box::new(input) };
        Ok((unpacked, packed))
    }

    /// Returns the content if it has at most [`GREP_MAX`] bytes.
    fn as_bytes(&mut self) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        self.open().ok()?.0.take(GREP_MAX as u64 + 1).read_to_end(&mut bytes).ok()?;
        (bytes.len() <= GREP_MAX).then_some(bytes)
    }

    /// Returns the content for a reader of this format. Streams and compressed files are limited
    /// so that they cannot fill the memory.
    fn open_as(&mut self, format: Format) -> io::Result<Box<dyn Read + Send + '_>> {
        use Format::{Cobra, Dbcop, Edn, ElleJson, Intervals, JepsenLog, JepsenStore, KvLog};
        let size = match self {
            Source::File(path) => Some(fs::metadata(path)?.len() as usize),
            Source::Stream(_) => None,
        };
        let (input, packed) = self.open()?;
        let is_binary = matches!(format, Dbcop | Cobra | JepsenStore);
        let is_held =
            matches!(format, Edn | ElleJson | Intervals | JepsenLog | JepsenStore | KvLog);
        let max = match size {
            Some(size) if packed => size.saturating_mul(PACKED_MAX).max(LINE_MAX),
            None if is_held => TEXT_MAX,
            None if !is_binary => usize::MAX,
            _ => return Ok(input),
        };
        let line_max = if is_binary { usize::MAX } else { LINE_MAX };
        Ok(Box::new(BoundedReader { input, line: 0, line_max, left: max, max }))
    }
}

/// A stream that keeps the bytes it has read, so that they can be read again.
struct Replay {
    input: Box<dyn Read + Send>,
    /// The bytes read so far, or `None` if there were more than [`TEXT_MAX`].
    kept: Option<io::Cursor<Vec<u8>>>,
    /// Ends with the input.
    pause: Option<Pause>,
}

impl Replay {
    fn new(input: impl Read + Send + 'static, pause: Option<Pause>) -> Replay {
        Replay { input: Box::new(input), kept: Some(io::Cursor::default()), pause }
    }

    /// Rewinds to the beginning.
    fn rewind(&mut self) -> io::Result<&mut Replay> {
        let why = "the input is too long to read twice; write it to a file first";
        self.kept.as_mut().ok_or_else(|| io::Error::other(why))?.set_position(0);
        Ok(self)
    }
}

impl Read for Replay {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if let Some(kept) = &mut self.kept
            && let count @ 1.. = kept.read(into)?
        {
            return Ok(count);
        }
        let count = self.input.read(into)?;
        self.pause.take_if(|_| count == 0);
        self.kept.take_if(|kept| kept.get_ref().len() + count > TEXT_MAX);
        if let Some(kept) = &mut self.kept {
            kept.write_all(&into[..count])?;
        }
        Ok(count)
    }
}

/// A reader that fails if a line or the whole text gets too long, because the input may never end.
struct BoundedReader<R> {
    input: R,
    /// The length of the current line so far.
    line: usize,
    line_max: usize,
    /// The number of bytes that may still follow.
    left: usize,
    /// The number of bytes that were allowed at the beginning.
    max: usize,
}

impl<R: Read> Read for BoundedReader<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(into)?;
        let newline = into[..count].iter().rposition(|byte| *byte == b'\n');
        self.line = newline.map_or(self.line + count, |newline| count - newline - 1);
        let too_long = |what: &str| {
            let hint = "if this is a history, write it to a file first";
            Err(io::Error::other(format!("{what}; {hint}")))
        };
        if self.line > self.line_max {
            return too_long(&format!("{} MiB without a line break", LINE_MAX >> 20));
        }
        match self.left.checked_sub(count) {
            Some(left) => self.left = left,
            None => return too_long(&format!("longer than {} MiB", self.max >> 20)),
        }
        Ok(count)
    }
}

/// A decoder for gzip files with any number of members, whose errors mention gzip.
struct GzipReader<R>(MultiGzDecoder<R>);

impl<R: BufRead> Read for GzipReader<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.0.read(into).map_err(|error| {
            let what = match error.kind() {
                io::ErrorKind::Interrupted => return error,
                io::ErrorKind::UnexpectedEof => "the gzip data is truncated",
                // Only another gzip member may follow, but this data has no gzip header.
                io::ErrorKind::InvalidInput => "unexpected data after the end of the gzip data",
                _ => "the gzip data is corrupt",
            };
            io::Error::new(error.kind(), format!("{what} ({error})"))
        })
    }
}

/// Reads a history file. Without a `format`, its name and first bytes decide. If `torn_allowed` is
/// set, the last line may be incomplete. Also returns notes for the user on how the file was read.
fn read(
    path: &Path,
    format: Option<Format>,
    torn_allowed: bool,
    pause: Option<Pause>,
) -> Result<ParsedHistory> {
    let (mut source, origin) = Source::of(path, pause)?;
    let options = format::Options { allow_torn_tail: torn_allowed, ..format::Options::default() };
    let parsed = parse(&mut source, &origin, format, options);
    // The reader of logs may take the marks of grep for parts of its lines.
    let is_plain = torn_allowed || parsed.as_ref().is_ok_and(|(_, it)| *it != Format::JepsenLog);
    let bytes = (!is_plain).then(|| source.as_bytes()).flatten().unwrap_or_default();
    let is_text = str::from_utf8(&bytes).is_ok();
    // Only a log may have other bytes than text.
    let text = (is_text || parsed.is_ok()).then(|| String::from_utf8_lossy(&bytes));
    let mut loaded = if let Some(selection) = text.and_then(|text| grep::selection(&text)) {
        let why = "has marks of grep and bytes that are not UTF-8; convert it with iconv";
        ensure!(is_text, usage_error(format!("{origin} {why}")));
        let mut source = Source::Stream(Replay::new(io::Cursor::new(selection.text), None));
        let options = format::Options { has_gaps: selection.has_gaps, ..options };
        let (mut loaded, format) = parse(&mut source, &origin, format, options)?;
        loaded.notes.push("the marks of grep were removed from the lines".to_owned());
        if matches!(format, Format::Awdit | Format::Plume) {
            return Err(usage_error(format!(
                "{origin}: grep may have cut transactions, which have several lines in this \
                 format; use `quorate show --format json` with options such as --process"
            )));
        }
        // Intervals are not in the order of time, so even a missing end is a gap.
        if selection.has_gaps || format == Format::Intervals {
            loaded.history.set_excerpt();
        }
        loaded
    } else {
        parsed?.0
    };
    if is_whole_key(path) {
        loaded.history.set_from_start();
    }
    Ok(loaded)
}

fn parse(
    source: &mut Source<'_>,
    origin: &str,
    format: Option<Format>,
    options: format::Options,
) -> Result<(ParsedHistory, Format)> {
    let cannot = |error| usage_error(format!("{origin}: cannot be read: {error}"));
    let (file, packed) = source.open().map_err(cannot)?;
    let mut head = Vec::new();
    file.take(HEAD as u64).read_to_end(&mut head).map_err(cannot)?;
    let name = origin.strip_suffix(".gz").filter(|_| packed).unwrap_or(origin);
    let format = format.or_else(|| Format::detect(name, &head)).ok_or_else(|| {
        usage_error(format!("{origin}: unknown history format; set it with --from"))
    })?;
    // Our own format allows no gaps.
    let format =
        if options.has_gaps && format == Format::Jsonl { Format::ElleJson } else { format };
    let read = source.open_as(format).map_err(cannot)?;
    let loaded = match format::read(read, origin, format, options) {
        // A run has all of its events.
        Err(error) if !options.allow_torn_tail => leniently(source, origin, format, options, error),
        loaded => loaded,
    };
    Ok((loaded.map_err(usage_error_from)?, format))
}

/// Checks whether a file is Jepsen's `independent/<key>/history.edn`. It has all operations of one
/// key, with their indices in the whole history.
fn is_whole_key(path: &Path) -> bool {
    let is_of_key = |path: PathBuf| path.iter().nth_back(2).is_some_and(|it| it == "independent");
    (path.ends_with("history.edn") || path.ends_with("history.edn.gz"))
        && path.canonicalize().is_ok_and(is_of_key)
}

/// Reads a file that lacks indices, times or invocations, as other tools write them, or as `grep`
/// and `jq` leave them; the notes mention this. Returns the error if it has another cause.
fn leniently(
    source: &mut Source<'_>,
    origin: &str,
    format: Format,
    options: format::Options,
    error: ReadError,
) -> Result<ParsedHistory, ReadError> {
    let field = error.kind.field().unwrap_or_default();
    let lacks_invocations =
        matches!(error.kind, ReadErrorKind::History(HistoryError::NotInvoked { .. }));
    let is_loose = matches!(field, "index" | "time")
        || matches!(error.kind, ReadErrorKind::History(HistoryError::NemesisType { .. }));
    if !lacks_invocations && (format != Format::Jsonl || !is_loose) {
        return Err(error);
    }
    let format = if format == Format::Jsonl { Format::ElleJson } else { format };
    let options = format::Options { synthesise: lacks_invocations, ..options };
    let Ok(input) = source.open_as(format) else { return Err(error) };
    let mut loaded = match format::read(input, origin, format, options) {
        Ok(loaded) => loaded,
        Err(next) if lacks_invocations => return Err(next),
        Err(next) => return leniently(source, origin, format, options, next),
    };
    if without_argument(&loaded.history).is_some() {
        loaded.history.set_excerpt();
    }
    Ok(loaded)
}

/// Returns an operation that lacks its invocation, and whose completion does not show its argument.
fn without_argument(history: &History) -> Option<OpView<'_>> {
    let is_feed = feed::is_feed(history);
    let is_plain_lock = history.ops().all(|op| op.verb() != "acquire" || op.input().is_null());
    history.ops().filter(|op| op.outcome != EventType::Fail).find(|op| {
        let needs_none = match op.verb() {
            "add" => op.output().is_some_and(|sum| !sum.is_null()),
            // It has changed nothing, so it matters only for violations of a semaphore.
            "acquire" | "release" if op.output() == Some(&Value::Bool(false)) => true,
            "acquire" | "release" => is_plain_lock,
            "poll" => !is_feed,
            verb => ASKS.contains(&verb),
        };
        op.lacks_invocation() && op.input().is_null() && !needs_none
    })
}
