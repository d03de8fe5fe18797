//! Decides which requests to answer, and adds security headers to every response.
//!
//! A page of another site can make a browser send requests to this server. It cannot read the
//! responses, unless its own host name resolves to loopback (DNS rebinding). So a request must
//! name this server as its host. Requests that change something must also come from a page of
//! this server.
//!
//! Other users of the machine can send requests as well. So a request also needs a random token,
//! which is in the first URL and then in a cookie.

use super::problem;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use std::net::SocketAddr;
use std::sync::Arc;

/// The content security policy of this server's own pages.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
                      connect-src 'self'; img-src data:; base-uri 'none'; form-action 'self'; \
                      frame-ancestors 'none'";

/// The properties of a request that is allowed.
#[derive(Clone, Debug)]
pub(super) struct Guard {
    /// The host names of this server.
    hosts: Arc<[String]>,
    /// `quorate-PORT=TOKEN`. Cookies are shared by all ports of a host, so the name has the port.
    cookie: Arc<str>,
}

impl Guard {
    /// Creates a guard with a new token.
    pub(super) fn of(address: SocketAddr) -> Guard {
        let port = address.port();
        let mut names = vec![address.to_string(), format!("localhost:{port}")];
        if port == 80 {
            names.extend([address.ip().to_string(), "localhost".into()]);
        }
        let cookie = format!("quorate-{port}={:032x}", rand::random::<u128>());
        Guard { hosts: names.into(), cookie: cookie.into() }
    }

    pub(super) fn token(&self) -> &str {
        self.cookie.rsplit('=').next().unwrap_or_default()
    }

    fn has_cookie(&self, headers: &HeaderMap) -> bool {
        let cookies = headers.get_all(header::COOKIE).iter().filter_map(|line| line.to_str().ok());
        cookies.flat_map(|line| line.split(';')).any(|cookie| cookie.trim() == &*self.cookie)
    }

    /// Returns the response to a request without the cookie: sets it if the URL has the token.
    fn admit(&self, uri: &Uri) -> Response {
        let mut pairs = uri.query().unwrap_or_default().split('&');
        if !pairs.any(|pair| pair.strip_prefix("token=") == Some(self.token())) {
            let what = "Open the address that quorate serve printed. It contains the token that \
                        gives access to your runs.";
            return problem(StatusCode::FORBIDDEN, what);
        }
        // Reports have another origin, so `Strict` would break their links to other files.
        let cookie = format!("{}; Path=/; HttpOnly; SameSite=Lax", self.cookie);
        ([(header::SET_COOKIE, cookie)], Redirect::to(uri.path())).into_response()
    }

    fn is_own_host(&self, host: &str) -> bool {
        self.hosts.iter().any(|name| name.eq_ignore_ascii_case(host))
    }

    fn allows(&self, method: &Method, headers: &HeaderMap) -> bool {
        let text = |name: HeaderName| headers.get(name).and_then(|value| value.to_str().ok());
        if !text(header::HOST).is_some_and(|host| self.is_own_host(host)) {
            return false;
        }
        if [Method::GET, Method::HEAD].contains(method) {
            return true;
        }
        let origin = text(header::ORIGIN).and_then(|origin| origin.strip_prefix("http://"));
        origin.is_some_and(|host| self.is_own_host(host))
    }
}

/// Refuses requests that are not allowed, and adds the headers to all responses.
pub(super) async fn check(State(guard): State<Guard>, request: Request, next: Next) -> Response {
    let mut response = if !guard.allows(request.method(), request.headers()) {
        let what = "Request refused: it was sent to a host name that is not this server's.";
        problem(StatusCode::FORBIDDEN, what)
    } else if guard.has_cookie(request.headers()) || request.uri().path().starts_with("/assets/") {
        next.run(request).await
    } else {
        guard.admit(request.uri())
    };
    let headers = response.headers_mut();
    let policy = HeaderValue::from_static(POLICY);
    // Files have a stricter policy, which is kept.
    headers.entry(header::CONTENT_SECURITY_POLICY).or_insert(policy);
    for (name, value) in [
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        // With "no-referrer", a form would not send its origin, not even to this server.
        (header::REFERRER_POLICY, "same-origin"),
        (header::X_FRAME_OPTIONS, "DENY"),
        (header::CACHE_CONTROL, "no-store"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    response
}
