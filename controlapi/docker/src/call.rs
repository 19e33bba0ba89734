//! One request, with everything that its handler needs.

use std::mem;

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use controlapi_rpc::aside;
use tokio::sync::OwnedSemaphorePermit;

use crate::body::BodyLimits;
use crate::control::Control;
use crate::engine::Engine;
use crate::error::{Error, Result};
use crate::framing;
use crate::json::{FromJson, Value};
use crate::path::ApiVersion;
use crate::query::Query;

pub(crate) struct Call<'a> {
    pub(crate) control: Control,
    pub(crate) engine: Option<&'a Engine>,
    pub(crate) version: ApiVersion,
    pub(crate) query: Query,
    pub(crate) request: Request,
    pub(crate) limits: &'a BodyLimits,
    /// The share of the memory for bodies, once the body is received.
    pub(crate) memory: Option<OwnedSemaphorePermit>,
}

impl Call<'_> {
    /// Receives and parses the body. The request can still be passed on afterwards.
    pub(crate) async fn json(&mut self) -> Result<Value> {
        let (body, memory) = self
            .limits
            .receive(mem::take(self.request.body_mut()))
            .await?;
        self.memory = memory;
        *self.request.body_mut() = Body::from(body.clone());
        aside(body.len(), || Value::parse(&body))
    }

    pub(crate) async fn spec<T: FromJson>(&mut self) -> Result<T> {
        T::read(&self.json().await?)
    }

    /// Returns a path for the engine, with the parameters of this request.
    pub(crate) fn with_query(&self, path: &str) -> Result<String> {
        framing::require_short_target(&self.request)?;
        Ok(format!("{path}?{}", framing::query(&self.request)?))
    }

    /// Lets the engine answer.
    pub(crate) async fn pass_on(self) -> Result<Response> {
        match self.engine {
            Some(engine) => {
                framing::require_short_target(&self.request)?;
                engine.pass(self.request).await
            }
            // `docker inspect` tries the next kind of object after the words "not supported".
            None => Err(Error::unsupported(
                "containers, images, volumes and local networks are not supported by a manager without an engine; ask the Docker Engine of a node, or start stated with --engine",
            )),
        }
    }
}
