//! `quorate serve`: shows runs and reports in a web browser.

use super::usage_error;
use crate::outln;
use crate::serve::Server;
use crate::terminal::{interrupt, output};
use anyhow::{Context, Result, ensure};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The default folder of the runs.
const DEFAULT_RESULTS: &str = "results";

/// Browse runs and reports in a web browser.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  quorate serve                        then open the address that it prints\n  quorate serve --results results/examples --port 0"
)]
pub struct Args {
    /// Results folder
    #[arg(long, value_name = "DIR", default_value = DEFAULT_RESULTS)]
    results: PathBuf,
    /// Port on 127.0.0.1; 0 picks a free one
    #[arg(short, long, value_name = "P", default_value_t = 8080)]
    port: u16,
}

/// Runs the server until Ctrl-C.
pub fn main(args: &Args) -> Result<ExitCode> {
    // The default folder may not exist yet.
    if args.results == Path::new(DEFAULT_RESULTS) && !args.results.exists() {
        output::create_folder(Path::new(DEFAULT_RESULTS))?;
    }
    let shown = args.results.display();
    ensure!(args.results.is_dir(), usage_error(format!("{shown}: no such folder")));
    let address = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), args.port);
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.context("cannot start the server's threads")?;
    interrupt::listen()?;
    runtime.block_on(async {
        let server = Server::bind(&args.results, address).await?;
        outln!("{}", server.url());
        tokio::select! {
            served = server.run() => served,
            () = interrupt::requested() => Ok(()),
        }
    })?;
    Ok(ExitCode::SUCCESS)
}
