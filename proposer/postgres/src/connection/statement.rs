//! A statement with its parameters, which can be sent again and from any thread.
//!
//! No statement is prepared under a name: behind a pooler, that name may belong to another client's statement.

use std::sync::Arc;

use tokio_postgres::types::{ToSql, Type};

/// Returns a [`Statement`] with these parameters.
macro_rules! statement {
    ($sql:expr $(, $parameter:expr)* $(,)?) => {
        $crate::connection::Statement::new($sql, vec![$($parameter.into()),*])
    };
}
pub(crate) use statement;

#[derive(Clone)]
pub(crate) struct Statement {
    /// Each `@` stands for the quoted name of the schema.
    pub(super) sql: &'static str,
    parameters: Arc<[Parameter]>,
}

pub(crate) struct Parameter(Box<dyn ToSql + Send + Sync>, Type);

impl Statement {
    pub(crate) fn new(sql: &'static str, parameters: Vec<Parameter>) -> Self {
        let parameters = parameters.into();
        Self { sql, parameters }
    }

    pub(super) fn parameters(&self) -> Vec<(&(dyn ToSql + Sync), Type)> {
        let typed = self.parameters.iter();
        typed.map(|it| (&*it.0 as _, it.1.clone())).collect()
    }
}

macro_rules! parameters {
    ($($rust:ty => $sql:ident,)*) => {$(
        impl From<$rust> for Parameter {
            fn from(value: $rust) -> Self {
                Self(Box::new(value), Type::$sql)
            }
        }
    )*};
}

parameters! {
    bool => BOOL,
    i64 => INT8,
    String => TEXT,
    Vec<u8> => BYTEA,
    Option<Vec<u8>> => BYTEA,
    Vec<i64> => INT8_ARRAY,
    Vec<String> => TEXT_ARRAY,
    Vec<Vec<u8>> => BYTEA_ARRAY,
}
