//! A proxy on loopback before one port of a pod. A test decides what becomes of each request.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};

#[derive(Clone, Copy)]
pub enum Fate {
    Forwarded,
    /// The proxy itself answers, with this status.
    Answered(u16),
    /// The connection is closed without an answer.
    Closed,
    /// The connection stays open without an answer, as that of a frozen pod does.
    Held,
}

/// Returns the proxy's address. `decide` gets the first line of each request.
pub fn start(port: u16, mut decide: impl FnMut(&str) -> Fate + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Some((first_line, rest)) = read_request(&client) else { continue };
            let fate = decide(&first_line);
            let request = format!("{first_line}\r\nConnection: close\r\n{rest}");
            std::thread::spawn(move || carry_out(fate, client, port, &request));
        }
    });
    address
}

fn read_request(client: &TcpStream) -> Option<(String, String)> {
    let mut reader = BufReader::new(client);
    let head: Vec<_> = (&mut reader).lines().map_while(Result::ok).take_while(|it| !it.is_empty()).collect();
    let (first_line, headers) = head.split_first()?;
    let length = headers.iter().find_map(|line| line.strip_prefix("Content-Length: ")?.parse().ok());
    let body = io::read_to_string(reader.take(length.unwrap_or(0))).ok()?;
    Some((first_line.clone(), format!("{}\r\n\r\n{body}", headers.join("\r\n"))))
}

fn carry_out(fate: Fate, mut client: TcpStream, port: u16, request: &str) -> io::Result<()> {
    match fate {
        Fate::Forwarded => {
            let mut pod = TcpStream::connect(("127.0.0.1", port))?;
            pod.write_all(request.as_bytes())?;
            io::copy(&mut pod, &mut client).map(drop)
        }
        Fate::Answered(status) => {
            write!(client, "HTTP/1.1 {status} X\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
        }
        Fate::Closed => Ok(()),
        Fate::Held => io::copy(&mut client, &mut io::sink()).map(drop),
    }
}
