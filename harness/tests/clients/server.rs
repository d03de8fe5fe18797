//! Starts real servers on free ports of this machine.

use crate::skip::are_installed;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate::world::external::shell;
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::chown;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// A time limit that is sufficient even on a very busy machine.
const START_MAX: Duration = Duration::from_mins(3);

/// How to start a server.
struct Recipe {
    name: &'static str,
    /// A program that must be installed.
    program: &'static str,
    /// The command, for a folder `$d` and a port `$p`. A pooler connects to the port `$u`.
    start: &'static str,
    /// The URL for its client.
    url: &'static str,
    /// The error that a proxy sends when it has lost the server.
    farewell: &'static [u8],
}

const SERVERS: [Recipe; 8] = [
    Recipe {
        name: "postgres",
        program: "initdb",
        start: "initdb -D $d/pg -U postgres -A trust --no-sync >&2; exec postgres -D $d/pg -F \
                -p $p -c listen_addresses=127.0.0.1 -c unix_socket_directories=",
        url: "postgres://postgres@127.0.0.1:PORT/postgres",
        farewell: b"E\0\0\0\x29SERROR\0C08P01\0Mserver conn crashed?\0\0",
    },
    Recipe {
        name: "pgbouncer",
        program: "pgbouncer",
        start: "printf '%s\n' '[databases]' \"postgres = host=127.0.0.1 port=$u user=postgres\" \
                '[pgbouncer]' listen_addr=127.0.0.1 listen_port=$p unix_socket_dir= auth_type=any \
                pool_mode=transaction server_login_retry=0 admin_users=pgbouncer \
                > $d/pool.ini; exec pgbouncer $d/pool.ini",
        url: "postgres://postgres@127.0.0.1:PORT/postgres",
        farewell: b"",
    },
    Recipe {
        name: "mariadb",
        program: "mariadbd",
        start: "mariadb-install-db --no-defaults --datadir=$d/db --skip-test-db \
                --auth-root-authentication-method=normal --skip-name-resolve >&2; \
                exec mariadbd --no-defaults --datadir=$d/db --bind-address=127.0.0.1 --port=$p \
                --skip-name-resolve --socket=$d/socket --pid-file=$d/pid --skip-grant-tables \
                --innodb-flush-log-at-trx-commit=0 --autocommit=0",
        url: "mysql://root@127.0.0.1:PORT/mysql",
        farewell: b"\x18\0\0\x01\xff\xdd\x07#HY000Lost connection",
    },
    Recipe {
        name: "redis",
        program: "redis-server",
        start: "exec redis-server --bind 127.0.0.1 --port $p --dir $d --save ''",
        url: "redis://127.0.0.1:PORT",
        farewell: b"-ERR Connection timed out\r\n",
    },
    Recipe {
        name: "etcd",
        program: "etcd",
        start: "u=http://127.0.0.1; exec etcd --data-dir $d/etcd --listen-client-urls $u:$p \
                --advertise-client-urls $u:$p --listen-peer-urls $u:0",
        url: "etcd://127.0.0.1:PORT",
        farewell: GATEWAY_ERROR,
    },
    Recipe {
        name: "nats",
        program: "nats-server",
        start: "exec nats-server -js -sd $d -a 127.0.0.1 -p $p --user me --pass a+b/c",
        url: "nats://me:a+b%2Fc@127.0.0.1:PORT?replicas=1",
        farewell: b"-ERR 'Stale Connection'\r\n",
    },
    Recipe {
        name: "rabbitmq",
        program: "rabbitmq-server",
        start: "printf 'listeners.tcp.1 = 127.0.0.1:%s\nlog.file = false\nlog.console = true\n' \
                $p > $d/rabbitmq.conf; : > $d/plugins; export HOME=$d \
                RABBITMQ_CONFIG_FILE=$d/rabbitmq.conf RABBITMQ_ENABLED_PLUGINS_FILE=$d/plugins \
                RABBITMQ_NODENAME=q$p@localhost RABBITMQ_MNESIA_BASE=$d/db \
                RABBITMQ_LOG_BASE=$d/log RABBITMQ_PID_FILE=$d/pid \
                RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='+S 1:1 +sbwt none'; \
                exec /usr/lib/rabbitmq/bin/rabbitmq-server",
        url: "amqp://127.0.0.1:PORT?type=classic",
        farewell: b"",
    },
    Recipe {
        name: "http",
        program: "sh",
        start: "exec $q node raft-kv --id n1 --data $d/node --listen 127.0.0.1:$p",
        url: "http://127.0.0.1:PORT",
        farewell: GATEWAY_ERROR,
    },
];

const GATEWAY_ERROR: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\ncontent-length: 18\r\n\r\n\
                               {\"message\":\"lost\"}";

/// A running server. Dropping it kills its processes and removes its folder.
pub(crate) struct Server {
    pub(crate) name: &'static str,
    pub(crate) port: u16,
    pub(crate) farewell: &'static [u8],
    url: &'static str,
    process: Child,
    _folder: TempDir,
}

impl Server {
    /// Starts a server and waits until it accepts connections, if it is installed.
    pub(crate) fn start(name: &str, upstream: u16) -> Option<Server> {
        let recipe = SERVERS.iter().find(|recipe| recipe.name == name).unwrap();
        let Recipe { name, program, start, url, farewell } = *recipe;
        if !are_installed(&[program]) {
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        if nix::unistd::geteuid().is_root() {
            let (user, group) = shell::nobody();
            chown(folder.path(), Some(user.as_raw()), Some(group.as_raw())).unwrap();
        }
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        // As for nodes: it does not run as root, and its processes end with this one.
        let process = Command::new(env!("CARGO_BIN_EXE_quorate"))
            .args(["supervise", "--parent", &std::process::id().to_string()])
            .args(["--unprivileged", "--namespace", "--", start])
            .env("q", env!("CARGO_BIN_EXE_quorate"))
            .env("d", folder.path())
            .env("p", port.to_string())
            .env("u", upstream.to_string())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let mut server = Server { name, port, farewell, url, process, _folder: folder };
        let begun = Instant::now();
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            assert!(server.process.try_wait().unwrap().is_none(), "{name} did not start");
            assert!(begun.elapsed() < START_MAX, "{name} accepts no connections");
            std::thread::sleep(Duration::from_millis(20));
        }
        Some(server)
    }

    /// Returns the URL for the client, with another port.
    pub(crate) fn url(&self, port: u16) -> String {
        self.url.replace("PORT", &port.to_string())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let supervisor = Pid::from_raw(self.process.id().cast_signed());
        kill(supervisor, Signal::SIGTERM).unwrap();
        self.process.wait().unwrap();
    }
}
