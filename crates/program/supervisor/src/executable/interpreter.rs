//! Finds the interpreter in a script's first line, or the dynamic loader of a binary. If either is missing,
//! the kernel reports "No such file" although the command exists.
//!
//! `quorate exec` runs this check before it campaigns. In doubt the check passes, because only running the
//! command gives certainty.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::NotRunnable;

/// How much of a script the kernel reads (`BINPRM_BUF_SIZE`); longer than the header of a program.
const HEADER_BYTES: u64 = 256;
/// Shells that refuse an option that ends with a carriage return. Perl and `env -S` do not.
const SHELLS: [&[u8]; 5] = [b"sh", b"bash", b"dash", b"ksh", b"zsh"];

/// Checks that the interpreter or loader of this command exists.
///
/// # Errors
///
/// The interpreter or loader is missing.
pub(super) fn check(command: &Path) -> Result<(), NotRunnable> {
    // Let an unreadable file pass: a user may have permission to execute a program but not to read it.
    let Ok(file) = File::open(command) else { return Ok(()) };
    let mut header = Vec::new();
    if (&file).take(HEADER_BYTES).read_to_end(&mut header).is_err() {
        return Ok(());
    }
    let problem = match header.strip_prefix(b"#!") {
        Some(line) => shebang_problem(line, command),
        None => elf_loader_path(&file, &header).filter(|loader| is_missing(loader)).map(|loader| {
            format!("was built for a system with {}, which is not here: install it, or build the program for this system",
                OsStr::from_bytes(&loader).display())
        }),
    };
    problem.map_or(Ok(()), |problem| Err(NotRunnable::not_found(format!("{}: {problem}", command.display()))))
}

/// Checks the interpreter or loader for a line that `sh -c` will run, if the line begins with the path of a
/// file.
///
/// # Errors
///
/// The interpreter or loader is missing.
pub fn check_shell_line(line: &str) -> Result<(), NotRunnable> {
    let is_literal = |character: char| character.is_alphanumeric() || "/._-+,:@%".contains(character);
    match line.split_ascii_whitespace().next() {
        Some(word) if word.contains('/') && word.chars().all(is_literal) => check(Path::new(word)),
        _ => Ok(()),
    }
}

/// Whether a program is dynamically linked, and so needs the loader of its C library.
#[must_use]
pub fn is_dynamically_linked(program: &Path) -> bool {
    let mut header = [0; 64];
    File::open(program).is_ok_and(|file| {
        file.read_exact_at(&mut header, 0).is_ok() && elf_loader_path(&file, &header).is_some()
    })
}

fn is_missing(path: &[u8]) -> bool {
    std::fs::metadata(Path::new(OsStr::from_bytes(path)))
        .is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

/// Whether `word` is the name of a program, and not a path, an option or a variable for `env`.
fn is_program_name(word: &[u8]) -> bool {
    !word.is_empty() && !word.starts_with(b"-") && !word.contains(&b'=') && !word.contains(&b'/')
}

/// Where execvp(3) looks for a command.
pub(super) fn search_path() -> OsString {
    std::env::var_os("PATH").unwrap_or_else(|| "/bin:/usr/bin".into())
}

fn is_in_path(program: &[u8]) -> bool {
    std::env::split_paths(&search_path()).any(|folder| folder.join(OsStr::from_bytes(program)).exists())
}

/// What is wrong with the first line of this script, given without its `#!`.
fn shebang_problem(line: &[u8], path: &Path) -> Option<String> {
    let line = line.split(|&byte| byte == b'\n').next()?.trim_ascii_start();
    let is_blank = |byte: &u8| matches!(byte, b' ' | b'\t');
    let end = line.iter().position(is_blank).unwrap_or(line.len());
    let interpreter = &line[..end];
    let argument = line[end..].trim_ascii_start();
    let name = interpreter.rsplit(|&byte| byte == b'/').next()?;

    let has_carriage_return = argument.ends_with(b"\r")
        && (SHELLS.contains(&name) || (name == b"env" && !argument.starts_with(b"-")));
    if has_carriage_return || (interpreter.ends_with(b"\r") && is_missing(interpreter)) {
        return Some(format!(
            "has Windows line ends, which Linux reads as part of the interpreter's name: convert it, as by `sed -i 's/\\r$//' {}`",
            path.display()
        ));
    }

    if name == b"env"
        && let Some(program) = argument.split(is_blank).next().filter(|word| is_program_name(word))
        && !is_in_path(program)
    {
        let program = OsStr::from_bytes(program).display();
        return Some(format!(
            "its first line names {program}, which is not in the PATH: install it, or correct the line"
        ));
    }

    // The kernel truncates a longer first line, so the interpreter of such a script is unknown.
    let is_whole = line.len() + 2 < usize::try_from(HEADER_BYTES).ok()?;
    (is_whole && !interpreter.is_empty() && is_missing(interpreter)).then(|| {
        format!(
            "its first line names the interpreter {}, which is not here: install it, or correct the line",
            OsStr::from_bytes(interpreter).display()
        )
    })
}

/// The loader of a dynamically linked program, from its `PT_INTERP` (elf(5)). For 64-bit little-endian
/// programs, as on x86-64 and ARM64.
fn elf_loader_path(file: &File, header: &[u8]) -> Option<Vec<u8>> {
    const PT_INTERP: u64 = 3;
    const MAX_PATH_BYTES: usize = 4096;
    if !header.starts_with(b"\x7FELF\x02\x01") {
        return None;
    }
    let number = |bytes: &[u8]| bytes.iter().rev().fold(0_u64, |number, byte| number << 8 | u64::from(*byte));
    let table = number(header.get(32..40)?);
    let size = number(header.get(54..56)?);
    let count = number(header.get(56..58)?);
    (0..count).find_map(|index| {
        let mut entry = [0; 56];
        file.read_exact_at(&mut entry, table.checked_add(index * size)?).ok()?;
        (number(&entry[..4]) == PT_INTERP).then_some(())?;
        let length =
            usize::try_from(number(&entry[32..40])).ok().filter(|length| *length <= MAX_PATH_BYTES)?;
        let mut path = vec![0; length];
        file.read_exact_at(&mut path, number(&entry[8..16])).ok()?;
        path.truncate(path.iter().position(|&byte| byte == 0)?);
        Some(path)
    })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[test]
    fn script_with_invalid_shebang_is_rejected() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("job");
        let error_for = |text: &[u8]| {
            std::fs::write(&path, text).unwrap();
            check(&path).err().map_or_default(|error| error.message)
        };

        for line in ["#!/bin/sh", "#! /bin/sh -e", "#!/usr/bin/env python3", "#!/usr/bin/env\tbash"] {
            let refused = error_for(format!("{line}\r\ntrue\r\n").as_bytes());
            let remedy = format!("`sed -i 's/\\r$//' {}`", path.display());
            assert!(refused.contains("Windows line ends") && refused.ends_with(&remedy), "{line}: {refused}");
            let used = format!(" {} --now", path.display());
            assert_eq!(check_shell_line(&used), Err(NotRunnable { code: 127, message: refused }));
            assert_eq!(
                check_shell_line(&format!("'{}'", path.display())),
                Ok(()),
                "only a shell can read that"
            );
            assert_eq!(error_for(format!("{line}\ntrue\n").as_bytes()), "", "{line}");
        }

        assert!(
            error_for(b"#!/usr/bin/env no-such-program -x\n")
                .contains("names no-such-program, which is not in the PATH")
        );
        assert!(
            error_for(b"#!/no/such/shell -x\n").contains("the interpreter /no/such/shell, which is not here")
        );

        for fine in [
            &b"#!/usr/bin/env -S sh -e\r\n"[..],
            b"#!/usr/bin/perl -w\r\n",
            b"true\r\n",
            b"#!",
            b"",
            b"\x7FELF\x02\x01",
        ] {
            let missing_perl = fine.starts_with(b"#!/usr/bin/perl") && !Path::new("/usr/bin/perl").exists();
            assert!(missing_perl || error_for(fine).is_empty(), "{fine:?}");
        }
    }

    #[test]
    fn elf_loader_path_is_found() {
        let own = std::env::current_exe().unwrap();
        let file = File::open(&own).unwrap();
        let mut header = [0; 64];
        file.read_exact_at(&mut header, 0).unwrap();
        if cfg!(all(target_env = "gnu", target_pointer_width = "64", target_endian = "little")) {
            let loader = elf_loader_path(&file, &header).unwrap();
            assert!(loader.starts_with(b"/lib") && !is_missing(&loader), "{loader:?}");
        }
        assert_eq!(check(&own), Ok(()));
    }
}
