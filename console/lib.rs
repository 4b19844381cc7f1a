//! The operators' page, as files that the program embeds. The page's source is the TypeScript in `src/`, which is built into `dist/`.

/// Path, media type and content. They hold no data, so they need no token.
pub const FILES: [(&str, &str, &str); 4] = [
    ("/", "text/html; charset=utf-8", include_str!("index.html")),
    ("/icon.svg", "image/svg+xml", include_str!("icon.svg")),
    ("/console.js", "text/javascript; charset=utf-8", include_str!("dist/console.js")),
    ("/console.css", "text/css; charset=utf-8", include_str!("dist/console.css")),
];
const _: () = assert!(FILES[0].2.len() + FILES[1].2.len() + FILES[2].2.len() + FILES[3].2.len() <= 300_000);
