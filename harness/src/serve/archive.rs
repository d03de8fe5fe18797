//! Sends a run as a zip file, which is compressed while it is being sent.

use super::files::DEPTH_MAX;
use super::{State, problem};
use crate::run::results;
use axum::body::{Body, Bytes};
use axum::extract::Path as UrlPath;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use std::io::{self, Write};
use std::path::Path;
use tokio_util::io::{ReaderStream, SyncIoBridge};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

/// The size of a chunk in bytes.
const CHUNK: usize = 256 << 10;
/// Larger files may need more than 32 bits for their size.
const LARGE: u64 = 0xffff_0000;

/// Sends a run as a zip file.
pub(super) async fn zip(state: State, UrlPath(path): UrlPath<String>) -> Response {
    let folder = state.root.find(&path).filter(|folder| results::is_run(folder));
    let Some(folder) = folder else {
        return problem(StatusCode::NOT_FOUND, "No such run in the results folder.");
    };
    let relative = folder.strip_prefix(state.root.path()).unwrap_or(&folder);
    let name = file_name(relative);
    let (reader, writer) = tokio::io::duplex(CHUNK);
    let prefix = name.clone();
    let writing = tokio::task::spawn_blocking(move || {
        let out = io::BufWriter::with_capacity(CHUNK, SyncIoBridge::new(writer));
        let mut zip = ZipWriter::new_stream(out);
        add(&mut zip, &folder, &prefix, 0)?;
        zip.finish()?.into_inner().flush()
    });
    // An error aborts the download, so that the browser does not take it for complete.
    let end = stream::once(async move { writing.await?.map(|()| Bytes::new()) });
    let chunks = ReaderStream::with_capacity(reader, CHUNK).chain(end);
    let disposition = format!("attachment; filename=\"{name}.zip\"");
    let headers =
        [(header::CONTENT_TYPE, "application/zip"), (header::CONTENT_DISPOSITION, &disposition)];
    (headers, Body::from_stream(chunks)).into_response()
}

/// Converts a run's path to a file name that is valid on every system.
fn file_name(path: &Path) -> String {
    let plain = |c: char| if c.is_ascii_alphanumeric() || "-.".contains(c) { c } else { '_' };
    path.to_string_lossy().chars().map(plain).collect()
}

/// Adds the content of a folder, sorted by name. Links are omitted.
fn add<W: Write>(
    zip: &mut ZipWriter<zip::write::StreamWriter<W>>,
    folder: &Path,
    prefix: &str,
    depth: usize,
) -> io::Result<()> {
    for path in results::list(folder)? {
        let kind = path.symlink_metadata()?.file_type();
        let name = format!("{prefix}/{}", path.file_name().unwrap_or_default().to_string_lossy());
        if kind.is_dir() && depth < DEPTH_MAX {
            add(zip, &path, &name, depth + 1)?;
        } else if kind.is_file() {
            let mut file = results::open(&path)?;
            let options = SimpleFileOptions::default()
                .compression_method(CompressionMethod::Deflated)
                .large_file(file.metadata()?.len() > LARGE);
            zip.start_file(name, options)?;
            io::copy(&mut file, zip)?;
        }
    }
    Ok(())
}
