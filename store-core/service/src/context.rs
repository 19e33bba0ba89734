//! Commands that need the program's own state, or their caller.

use serde::Serialize;
use serde::de::DeserializeOwned;
use store_core::{Schema, WriteTx};

use crate::command::TypedCommand;
use crate::refusal::{ExecuteError, Refusal};

/// Like a [`TypedCommand`], with a [context](CommandContext). Each `TypedCommand` is one that ignores its context.
///
/// ```
/// # use store_core::{Store, WriteTx, schema};
/// # use store_service::{CommandContext, Commands, ContextCommand, ExecuteError, Failure, Receipt, RequestId};
/// # schema! { struct Tables { Receipt } }
/// #[derive(serde::Serialize, serde::Deserialize)]
/// struct Greet;
///
/// impl ContextCommand for Greet {
///     type Schema = Tables;
///     type State = String;
///     type Reply = String;
///     type Error = String;
///
///     fn execute_with(&self, _: &mut WriteTx<'_, Tables>, context: &CommandContext<'_, String>) -> Result<String, ExecuteError<String>> {
///         Ok(format!("{}, {}", context.state, context.caller.unwrap_or("operator")))
///     }
/// }
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Failure> {
/// let commands = Commands::with_state(&Store::in_memory()?, "hello".to_owned());
/// let greeting = commands.for_caller("ant").send(&RequestId::random(), &Greet).await?;
/// assert_eq!(greeting.value, "hello, ant");
/// # Ok(())
/// # }
/// ```
#[diagnostic::on_unimplemented(
    note = "implement `TypedCommand` for `{Self}`, or `ContextCommand` if it needs a state or its caller"
)]
pub trait ContextCommand: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// Like [`TypedCommand::Schema`].
    type Schema: Schema;
    /// What the program gives to [`Commands::with_state`](crate::Commands::with_state). Write `()` if the command needs only its caller.
    type State: Send + Sync + 'static;
    /// Like [`TypedCommand::Reply`].
    type Reply: Serialize + DeserializeOwned + Send;
    /// Like [`TypedCommand::Error`].
    type Error: Refusal;

    /// False for a [`TypedCommand`].
    #[doc(hidden)]
    const SEES_CONTEXT: bool = true;

    /// Like [`TypedCommand::execute`]. It may run several times, or without a commit, so change the state only where that does no harm.
    ///
    /// # Errors
    /// An error undoes the changes, and [`ExecuteError`] says what the caller gets.
    fn execute_with(
        &self,
        tx: &mut WriteTx<'_, Self::Schema>,
        context: &CommandContext<'_, Self::State>,
    ) -> Result<Self::Reply, ExecuteError<Self::Error>>;

    /// Like [`TypedCommand::drops_unknown_fields`].
    fn drops_unknown_fields(&self) -> bool {
        false
    }
}

/// What a command knows beside its transaction.
#[derive(Debug)]
#[non_exhaustive]
pub struct CommandContext<'a, T> {
    /// The state of the leader's process. It is neither stored nor replicated.
    pub state: &'a T,
    /// The name that the sender has given to [`Commands::for_caller`](crate::Commands::for_caller), on any member.
    pub caller: Option<&'a str>,
}

#[diagnostic::do_not_recommend]
impl<C: TypedCommand> ContextCommand for C {
    type Schema = C::Schema;
    type State = ();
    type Reply = C::Reply;
    type Error = C::Error;
    const SEES_CONTEXT: bool = false;

    fn execute_with(
        &self,
        tx: &mut WriteTx<'_, C::Schema>,
        _: &CommandContext<'_, ()>,
    ) -> Result<C::Reply, ExecuteError<C::Error>> {
        self.execute(tx)
    }

    fn drops_unknown_fields(&self) -> bool {
        TypedCommand::drops_unknown_fields(self)
    }
}
