//! Writes paths and arguments so that a shell reads them back unchanged. Messages use it for commands that users paste.

use kassa_contract::text::escape;
use std::ffi::OsStr;
use std::path::Path;

/// Quotes `text` as one word, unless no character of it means anything to a shell.
#[must_use]
pub fn word(text: impl AsRef<OsStr>) -> String {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"_-.,/:=+@%".contains(byte);
    let bytes = text.as_ref().as_encoded_bytes();
    match text.as_ref().to_str() {
        Some(text) if !bytes.is_empty() && bytes.iter().all(is_plain) => text.to_owned(),
        Some(text) if escape(text) == text => format!("'{}'", text.replace('\'', r"'\''")),
        // Control characters and bytes that are not UTF-8 cannot be printed as they are. Bash and zsh read them in this form.
        Some(_) | None => {
            let written = |byte: &u8| {
                if is_plain(byte) { char::from(*byte).to_string() } else { format!(r"\x{byte:02x}") }
            };
            format!("$'{}'", bytes.iter().map(written).collect::<String>())
        }
    }
}

/// Quotes a path as one word that no command takes for a flag.
#[must_use]
pub fn path(path: &Path) -> String {
    let is_like_flag = path.as_os_str().as_encoded_bytes().starts_with(b"-");
    if is_like_flag { word(Path::new(".").join(path)) } else { word(path) }
}

/// Quotes each of the arguments, and joins them to a command line.
#[must_use]
pub fn line(arguments: impl Iterator<Item: AsRef<OsStr>>) -> String {
    arguments.map(word).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::ffi::OsStrExt;
    use std::process::Command;

    #[test]
    fn bash_reads_back_what_is_printed() {
        let texts: [&[u8]; 7] =
            [b"", b"my shop", b"cash$box`id`;#!*", br#"it's "a" \n"#, b"two\nlines\x1b1", b"caf\xe9", b"~"];
        for text in texts {
            let quoted = word(OsStr::from_bytes(text));
            assert_eq!(escape(&quoted), quoted, "printing changes it");
            let read =
                Command::new("bash").arg("-c").arg(format!("printf '[%s]' {quoted}")).output().unwrap();
            assert_eq!(read.stdout, [b"[", text, b"]"].concat(), "{quoted}");
        }
    }

    #[test]
    fn a_usual_path_stays_as_it_is_and_none_becomes_a_flag() {
        assert_eq!(path(Path::new("/var/lib/kassa-data")), "/var/lib/kassa-data");
        assert_eq!(path(Path::new("-data")), "./-data");
    }
}
