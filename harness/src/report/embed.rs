//! Embeds data in a page so that it can neither end its element nor be executed, and computes the
//! hashes that allow styles and scripts.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::DeflateEncoder;
use maud::{Html, html};
use serde::Serialize;
use sha2::{Digest, Sha256};
use std::io::Write;

/// Embeds a value as JSON, in the form of [`bytes`].
pub(super) fn json(id: &str, value: &impl Serialize) -> Html {
    // The embedded types consist of maps, lists, strings and numbers, which always have a JSON
    // form.
    bytes(id, &serde_json::to_vec(value).unwrap_or_default())
}

/// Embeds bytes in a data block that scripts find by its id, deflated and in base64.
pub(super) fn bytes(id: &str, bytes: &[u8]) -> Html {
    // Ten times as fast as the default level, and only a tenth larger.
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
    // Writing to memory cannot fail. If it did, the page would just have no timeline.
    let packed = encoder.write_all(bytes).and_then(|()| encoder.finish()).unwrap_or_default();
    html! { script id=(id) type="text/plain" { (STANDARD.encode(packed)) } }
}

/// Returns the source expression with which a content security policy allows exactly this inline
/// text.
pub(crate) fn csp_hash(text: &str) -> String {
    format!("'sha256-{}'", STANDARD.encode(Sha256::digest(text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn embedded_data_cannot_close_its_script_element() {
        let value = "</script><!--<script>&amp;\u{2028}";
        let markup = json("x", &value).into_string();
        let rest = markup.strip_prefix("<script id=\"x\" type=\"text/plain\">").unwrap();
        let inner = rest.strip_suffix("</script>").unwrap();
        assert!(!inner.contains(['<', '>', '&', '\u{2028}']));
        let packed = STANDARD.decode(inner).unwrap();
        let json = flate2::read::DeflateDecoder::new(&packed[..]);
        assert_eq!(serde_json::from_reader::<_, String>(json).unwrap(), value);
    }

    #[test]
    fn the_csp_hash_matches_that_of_browsers() {
        // The example of the CSP specification, section 8.3.
        let expected = "'sha256-qznLcsROx4GACP2dm0UCKCzCG+HiZ1guq6ZZDob/Tng='";
        assert_eq!(csp_hash("alert('Hello, world.');"), expected);
    }
}
