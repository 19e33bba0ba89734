//! A statement with its parameters, which can be sent again and from any thread.

use std::error::Error;
use std::fmt;
use std::sync::Arc;

use bytes::BytesMut;
use tokio_postgres::types::{IsNull, ToSql, Type, to_sql_checked};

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
    pub(super) is_frequent: bool,
}

pub(crate) struct Parameter(Box<dyn ToSql + Send + Sync>, Type);

impl Statement {
    pub(crate) fn new(sql: &'static str, parameters: Vec<Parameter>) -> Self {
        let parameters = parameters.into();
        Self {
            sql,
            parameters,
            is_frequent: false,
        }
    }

    /// Lets a connection prepare it.
    pub(crate) const fn frequent(mut self) -> Self {
        self.is_frequent = true;
        self
    }

    pub(super) fn parameters(&self) -> Vec<(&(dyn ToSql + Sync), Type)> {
        let typed = self.parameters.iter();
        typed.map(|it| (it as _, it.1.clone())).collect()
    }
}

/// The client logs the parameters of a prepared statement, which must not show the program's objects.
impl fmt::Debug for Parameter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "<{}>", self.1)
    }
}

impl ToSql for Parameter {
    fn to_sql(
        &self,
        of: &Type,
        out: &mut BytesMut,
    ) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        self.0.to_sql_checked(of, out)
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    to_sql_checked!();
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
