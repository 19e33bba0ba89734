//! Logs of tasks: the services `docker.swarmkit.v1.Logs` for clients, and `LogBroker` for the nodes that run the tasks.
//!
//! 1. A client subscribes to the logs of some tasks.
//! 2. The broker passes the subscription to each node with such a task, on a stream that every node keeps open.
//! 3. The nodes publish their logs, and the broker forwards them to the client. A slow client slows down the nodes.
//! 4. Without `follow`, the subscription ends when all nodes have sent everything. Otherwise it ends when the client disconnects.
//!
//! Nothing is stored: logs stay on the nodes.

mod broker;
mod nodes;
mod selection;
mod subscribers;

pub use self::broker::Broker;
pub use self::nodes::LogBrokerService;
pub use self::subscribers::LogsService;
