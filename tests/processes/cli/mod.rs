//! The commands as people start them: messages, exit codes, and children that never outlive their parent.

mod bench;
mod books;
mod compare;
mod fixture;
mod hosts;
mod init;
mod injection;
mod kept_shop;
mod missing_disks;
mod neighbours;
mod nginx;
mod serve;
mod torture;
mod up;
