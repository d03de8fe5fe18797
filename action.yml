name: Quorate
description: Test whether a distributed database keeps its consistency guarantees when nodes and networks fail
branding:
  icon: git-pull-request
  color: blue
inputs:
  run:
    description: "What `quorate run` gets, such as: store.toml --for 5m"
    required: true
runs:
  using: composite
  steps:
    # Ubuntu forbids the namespaces that cut the network between nodes. Quorate would run without these faults.
    - shell: bash
      run: |
        forbidden=kernel.apparmor_restrict_unprivileged_userns
        [ ! -e "/proc/sys/${forbidden/.//}" ] || sudo sysctl --write "$forbidden=0" ||
          echo "::warning::The network between nodes will not be cut, because this job cannot allow namespaces."
    - id: source
      shell: bash
      run: |
        cd "$GITHUB_ACTION_PATH"
        hash=$(find Cargo.* checkers examples harness targets workloads -type f | LC_ALL=C sort | xargs cat | shasum -a 256 | cut -c1-16)
        echo "key=quorate-$RUNNER_OS-$RUNNER_ARCH-${ImageOS:-}-$hash" >>"$GITHUB_OUTPUT"
    - id: cache
      uses: actions/cache/restore@v6
      with:
        path: ~/.quorate
        key: ${{ steps.source.outputs.key }}
    - if: steps.cache.outputs.cache-hit != 'true'
      shell: bash
      env:
        RELEASES: ${{ github.server_url }}/${{ github.action_repository }}/releases/download
        REF: ${{ github.action_ref }}
      run: |
        version=$(sed -n 's/^version = "\(.*\)"/\1/p' "$GITHUB_ACTION_PATH/Cargo.toml" | head -1)
        name=quorate-$(uname -m)-unknown-linux-gnu
        [ "$RUNNER_OS" != macOS ] || name=quorate-aarch64-apple-darwin
        mkdir -p ~/.quorate/bin
        # Branches and commits are built, because a release would be another version.
        if [[ $REF == v[0-9]* ]] && curl --fail --silent --location "$RELEASES/v$version/$name.tar.gz" -o "$RUNNER_TEMP/$name"
        then
          tar -xzf "$RUNNER_TEMP/$name" --strip-components=1 -C ~/.quorate/bin "$name/quorate"
        else
          rustup update stable --no-self-update
          cargo +stable install --locked --path "$GITHUB_ACTION_PATH/harness" --root ~/.quorate
        fi
    # Saved at once, because the cache is also needed if the test fails.
    - if: steps.cache.outputs.cache-hit != 'true'
      uses: actions/cache/save@v6
      with:
        path: ~/.quorate
        key: ${{ steps.source.outputs.key }}
    - shell: bash
      env:
        ARGUMENTS: ${{ inputs.run }}
      run: |
        echo "$HOME/.quorate/bin" >>"$GITHUB_PATH"
        arguments=()
        # xargs splits the text like a shell, but executes nothing in it.
        while IFS= read -r word; do arguments+=("$word"); done < <(xargs printf '%s\n' <<<"$ARGUMENTS")
        ~/.quorate/bin/quorate run "${arguments[@]}"
    - if: failure()
      id: reports
      uses: actions/upload-artifact@v7
      with:
        name: quorate-${{ github.job }}-${{ strategy.job-index }}
        path: |
          results/*/*/report.html
          results/*/*/plan.json
        if-no-files-found: ignore
        overwrite: true
    - if: failure() && steps.reports.outputs.artifact-url != ''
      shell: bash
      env:
        URL: ${{ steps.reports.outputs.artifact-url }}
      run: echo "[Download the report]($URL), which shows all operations and faults." >>"$GITHUB_STEP_SUMMARY"
