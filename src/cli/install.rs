//! `quorate install`: copy this program to where another container finds it.

use std::fs::{File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use anyhow::{Context, bail};
use clap::Args;
use quorate_host::files;
use quorate_supervisor::executable;

use super::{Exit, output};

/// Copy this program into a directory, so that it can wrap a command of another image
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct InstallArguments {
    /// An existing directory, such as a volume shared with another container
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

const EXAMPLES: &str = "\
Examples:
  # an init container of this image, with a volume at /opt/quorate
  quorate install /opt/quorate

The worker's container, of any image, then runs /opt/quorate/quorate exec -- ./worker from the same volume. \
The copy replaces an older one atomically. It runs in an image without a C library only if this program was \
built statically, as by `make static` and in Quorate's image. Otherwise install prints a warning.";

pub(super) fn execute(arguments: &InstallArguments) -> anyhow::Result<Exit> {
    let directory = &arguments.directory;
    if !directory.is_dir() {
        bail!("{} is not a directory: make it, or mount the volume there", directory.display());
    }
    let target = directory.join("quorate");
    files::replace(&target, copy_own_executable)
        .with_context(|| format!("cannot write {}", target.display()))?;
    if executable::is_dynamically_linked(&target) {
        output::print_error(
            "this program needs the C library that it was built with: in an image without it the copy does not run \
             (`make static` builds one that does)",
        );
    }
    output::print(&format!("{}\n", target.display()))?;
    Ok(Exit::Success)
}

/// Copies the program that runs now, also if its file has been replaced meanwhile.
fn copy_own_executable(file: &mut File) -> io::Result<()> {
    let mut from = File::open("/proc/self/exe")?;
    io::copy(&mut from, file)?;
    file.set_permissions(Permissions::from_mode(0o755))?;
    file.sync_all()
}
