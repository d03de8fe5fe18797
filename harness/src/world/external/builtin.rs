//! The built-in clients. Each accepts the API requests that its database supports, and classifies
//! every outcome as answered, refused or unknown.
//!
//! No client retries an operation: a hidden second attempt would falsify the history. The final
//! phase uses new connections, because old ones may lead to a dead process or a former leader.

use super::common::{CONNECT_MAX, CallError, Connection, REFUSED_FOR, option, within};
use super::deployment::Deployment;
use super::run_keys::RunKeys;
use super::{etcd, http, nats, schemes, sql};
use crate::secret;
use crate::sync::locked;
use crate::world::client_threads::Caller;
use crate::world::{Answer, Operation};
use quorate_targets::api::{Outcome, Request, Response, txn};
use quorate_targets::node::{NodeId, Status};
use reqwest::Url;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The ID of the server that receives all writes, if the option `writes` names one.
const WRITER: NodeId = NodeId(0);

/// The client of one thread.
pub struct Client {
    /// The start of the URLs.
    pub(crate) scheme: &'static str,
    urls: BTreeMap<NodeId, Url>,
    limit: Duration,
    /// Connections that wait for a request.
    idle: Mutex<BTreeMap<NodeId, Box<dyn Connection>>>,
    /// Renames keys if the database may contain old data.
    run_keys: Option<RunKeys>,
    /// The pause before the client connects again; `None` if it is ready for the next operation.
    pause: Option<Duration>,
    /// Says when the faults have ended; `None` once the client has replaced its connections then.
    deployment: Option<Deployment>,
}

impl Client {
    /// Creates a client for the nodes of a deployment; `None` if its target file has a client
    /// command instead of a URL. The error says what is wrong with the URL.
    pub fn of(
        deployment: &Deployment,
        nodes: &[NodeId],
        run_keys: Option<&RunKeys>,
    ) -> Result<Option<Client>, String> {
        if deployment.file().client_url().is_none() {
            return Ok(None);
        }
        let is_running = !deployment.file().starts_nodes();
        let url = |node| secret::reveal_url(&deployment.client(node), is_running);
        let urls = nodes.iter().map(|node| Ok((*node, url(*node)?)));
        let urls = urls.collect::<Result<_, String>>()?;
        let client = Client::at(&urls, deployment.file().timeout, run_keys)?;
        Ok(Some(Client { deployment: Some(deployment.clone()), ..client }))
    }

    /// Creates a client for the servers at these URLs. Its operations take at most `limit`.
    pub fn at(
        urls: &BTreeMap<NodeId, Url>,
        limit: Duration,
        run_keys: Option<&RunKeys>,
    ) -> Result<Client, String> {
        let first = urls.values().next().ok_or("there are no nodes")?;
        let scheme = schemes::scheme(&format!("{}://", first.scheme()));
        let scheme = scheme.map_or(http::SCHEME, |scheme| scheme.name);
        let mut urls = urls.clone();
        let writes = urls.values().find_map(|url| option(url, "writes"));
        if let Some(address) = writes.filter(|_| scheme != http::SCHEME) {
            let writer = writer_url(&urls, &address);
            urls.insert(WRITER, writer.ok_or(format!("`{address}` is not HOST or HOST:PORT"))?);
        }
        let (run_keys, idle) = (run_keys.cloned(), Mutex::default());
        Ok(Client { scheme, urls, limit, idle, run_keys, pause: None, deployment: None })
    }

    async fn open(&self, node: NodeId) -> Result<Box<dyn Connection>, CallError> {
        let url = self.urls.get(&node);
        let url = url.ok_or_else(|| CallError::Permanent(format!("unknown node {node}")))?;
        Ok(match self.scheme {
            http::SCHEME => Box::new(http::Client::new(node, &self.urls, self.limit)?),
            etcd::SCHEME => Box::new(etcd::Client::new(url)?),
            schemes::NATS => Box::new(nats::Client::open(url, self.limit).await?),
            #[cfg(feature = "databases")]
            schemes::REDIS => Box::new(super::redis::Client::open(url).await?),
            #[cfg(feature = "databases")]
            schemes::RABBITMQ => Box::new(super::rabbitmq::Client::open(url).await?),
            _ => Box::new(sql::open(url, self.run_keys.as_ref(), self.writer(node) == node).await?),
        })
    }

    /// Takes the idle connection to a node, or opens one within `limit`.
    async fn take(&self, node: NodeId, limit: Duration) -> Result<Box<dyn Connection>, CallError> {
        let idle = locked(&self.idle).remove(&node);
        if let Some(idle) = idle.filter(|idle| idle.is_usable(None)) {
            return Ok(idle);
        }
        let opened = within(Instant::now() + limit, Box::pin(self.open(node))).await;
        opened.map_err(CallError::into_refused)
    }

    /// Opens the connections that operations on a node need, unless they exist.
    async fn connect(&self, node: NodeId, limit: Duration) -> Result<(), CallError> {
        for node in [self.writer(node), node] {
            let connection = self.take(node, limit).await?;
            locked(&self.idle).insert(node, connection);
        }
        Ok(())
    }

    /// Returns the node that receives the writes of a node's clients.
    pub(crate) fn writer(&self, node: NodeId) -> NodeId {
        let is_other = |writer| self.urls.get(&node) != Some(writer);
        if self.urls.get(&WRITER).is_some_and(is_other) { WRITER } else { node }
    }

    /// Sends a request to a node and waits for the outcome. Fails if the client is at fault.
    pub async fn ask(&mut self, node: NodeId, request: Request) -> Result<Outcome, String> {
        match self.try_ask(node, request).await {
            Ok(response) => Ok(Outcome::Answered(response)),
            Err(error @ CallError::Unknown(_)) => Ok(Outcome::Unknown(error.into())),
            Err(error @ CallError::ClientBug(_)) => Err(error.into()),
            Err(error @ (CallError::Refused(_) | CallError::Permanent(_))) => {
                Ok(Outcome::Refused(error.into()))
            }
        }
    }

    async fn try_ask(&mut self, node: NodeId, request: Request) -> Result<Response, CallError> {
        // The tables of SQL databases have names of their own, so their keys need none.
        let renames = self.run_keys.clone().filter(|_| !schemes::is_sql(self.scheme));
        let request = match &renames {
            Some(run_keys) => run_keys.request(request),
            None => request,
        };
        let node = if sql::writes(&request) { self.writer(node) } else { node };
        let mut answer = self.exchange(node, request).await;
        if let Ok(Response::Txn(
            txn::Response::Aborted { reason } | txn::Response::Gone { reason },
        )) = &mut answer
        {
            *reason = secret::mask(reason);
        }
        self.pause = match answer {
            Err(CallError::Refused(_) | CallError::Permanent(_)) => Some(REFUSED_FOR),
            _ if locked(&self.idle).contains_key(&node) => None,
            _ => Some(Duration::ZERO),
        };
        let Some(run_keys) = renames else { return answer };
        Ok(run_keys.response(answer?))
    }

    async fn exchange(&mut self, node: NodeId, request: Request) -> Result<Response, CallError> {
        let deadline = Instant::now() + self.limit;
        if let Request::Watch(_) = request {
            // A client has only one watch, so one at another node must not be continued later.
            locked(&self.idle).retain(|other, _| *other == node);
        } else if self.deployment.take_if(|deployment| deployment.is_healed()).is_some() {
            // Not for watches: a new one would hide the changes that the old one has missed.
            locked(&self.idle).clear();
        }
        let mut connection = self.take(node, self.limit).await?;
        let answer = connection.ask(request, deadline).await;
        if connection.is_usable(answer.as_ref().err()) {
            locked(&self.idle).insert(node, connection);
        }
        answer
    }

    /// Sends a harmless request. The error says why it was not served, and whether it never will.
    pub async fn first(&mut self, node: NodeId, request: Request) -> Result<(), (String, bool)> {
        let answer = match self.connect(node, self.limit).await {
            Ok(()) => self.try_ask(node, request).await,
            Err(error) => Err(error),
        };
        match answer {
            Err(error @ (CallError::Permanent(_) | CallError::ClientBug(_))) => {
                Err((error.into(), true))
            }
            Err(error) => Err((error.into(), false)),
            Ok(Response::Txn(txn::Response::Aborted { reason })) => Err((reason, false)),
            Ok(_) => Ok(()),
        }
    }

    /// Returns the status of a node; `None` if it does not report any.
    pub async fn status(&self, node: NodeId) -> Option<Status> {
        let url = self.urls.get(&node)?;
        if !schemes::reports_leader(self.scheme, url.as_str()) {
            return None;
        }
        #[cfg(feature = "databases")]
        if self.scheme == schemes::REDIS && option(url, "sentinel").is_some() {
            return super::redis::sentinel_status(url).await;
        }
        let mut connection = self.take(node, self.limit).await.ok()?;
        let status = connection.status().await?;
        locked(&self.idle).insert(node, connection);
        Some(status)
    }

    /// Deletes the keys of this run at the first node that allows it. Each node gets `time`.
    pub async fn delete_keys(&self, time: Duration) -> Result<(), String> {
        let Some(run_keys) = &self.run_keys else { return Ok(()) };
        let mut first = None;
        let delete = async |node| self.take(node, self.limit).await?.delete(run_keys).await;
        for node in self.urls.keys().map(|it| self.writer(*it)).collect::<BTreeSet<_>>() {
            let Err(error) = within(Instant::now() + time, delete(node)).await else {
                return Ok(());
            };
            first.get_or_insert(error);
        }
        Ok(first.map_or(Ok(()), Err)?)
    }
}

impl Caller for Client {
    async fn call(&mut self, operation: Operation) -> Answer {
        if operation.renews {
            locked(&self.idle).clear();
        }
        let outcome = self.ask(operation.node, operation.request).await;
        outcome.map_or_else(Answer::ClientBug, Answer::Outcome)
    }

    fn is_ready(&self) -> bool {
        self.pause.is_none()
    }

    async fn prepare(&mut self, node: NodeId) {
        sleep(self.pause.take().unwrap_or_default()).await;
        // If the node does not answer, the next operation will try again and record that.
        let _ = self.connect(node, CONNECT_MAX).await;
    }
}

/// Returns the URL of the server at `HOST` or `HOST:PORT`. Its other parts are those of the node on
/// that host, or else of the first.
fn writer_url(urls: &BTreeMap<NodeId, Url>, address: &str) -> Option<Url> {
    let address = Url::parse(&format!("any://{address}")).ok()?;
    let known = urls.values().find(|url| url.host_str() == address.host_str());
    let mut writer = known.or(urls.values().next())?.clone();
    writer.set_host(Some(address.host_str()?)).ok()?;
    writer.set_port(address.port().or(writer.port())).ok()?;
    Some(writer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_go_to_the_given_host_and_port() {
        let url = |text| Url::parse(&format!("mysql://{text}/db")).unwrap();
        let urls = BTreeMap::from([(NodeId(1), url("u@a:1")), (NodeId(2), url("v@b:2"))]);
        for (address, expected) in [
            ("b", Some("v@b:2")),
            ("c", Some("u@c:1")),
            ("a:7", Some("u@a:7")),
            ("[::1]:7", Some("u@[::1]:7")),
            ("a:x", None),
            ("", None),
        ] {
            assert_eq!(writer_url(&urls, address), expected.map(url), "{address}");
        }
        let replica = Url::parse("mysql://b/db?writes=a").unwrap();
        let urls = BTreeMap::from([(NodeId(1), url("a")), (NodeId(2), replica)]);
        let client = Client::at(&urls, CONNECT_MAX, None).unwrap();
        assert_eq!([1, 2].map(|it| client.writer(NodeId(it))), [NodeId(1), WRITER]);
    }
}
