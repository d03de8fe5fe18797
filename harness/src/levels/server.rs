//! Starts a database from its target file, only to test its isolation levels.

use crate::plan::catalog::ExternalTarget;
use crate::usage::{usage_error, with_sources};
use crate::world::cluster::Cluster;
use crate::world::external::deployment::Deployment;
use crate::world::external::scratch::Scratch;
use anyhow::Result;
use quorate_targets::node::NodeId;
use quorate_targets::seed::Seed;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::mpsc;

const NODE: NodeId = NodeId(1);

/// A running node.
pub struct Server {
    cluster: Cluster,
    deployment: Deployment,
    /// Dropped last, because it contains the data.
    _folder: Scratch,
}

impl Server {
    /// Starts the first node of a target file.
    pub async fn start(
        target: &ExternalTarget,
        options: BTreeMap<String, String>,
    ) -> Result<Server> {
        let folder = Scratch::new()?;
        let deployment =
            Deployment::new(target.file.clone(), options, &[NODE], folder.path(), Seed(0), false)?;
        let (exits, _) = mpsc::unbounded_channel();
        // A worker thread starts the node, because the node dies with the thread that started it.
        let launch = deployment.clone();
        let starting = tokio::spawn(async move { Cluster::launch(Arc::new(launch), exits).await });
        let cluster = starting.await?.map_err(|error| usage_error(with_sources(&error)))?;
        Ok(Server { cluster, deployment, _folder: folder })
    }

    /// Returns the URL for clients.
    pub fn url(&self) -> String {
        self.deployment.client(NODE)
    }

    /// Stops the node and deletes its data.
    pub async fn stop(self) -> Result<()> {
        Ok(self.cluster.stop().await?)
    }
}
