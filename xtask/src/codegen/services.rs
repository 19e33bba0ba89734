//! Generates the tables from which `controlapi/rpc/src/service.rs` declares gRPC clients and servers.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use heck::ToSnakeCase as _;
use prost_build::{Service, ServiceGenerator};

/// Writes a table for each service, and after the last one the list of their messages.
#[derive(Default)]
pub(super) struct Generator {
    messages: BTreeSet<String>,
}

impl ServiceGenerator for Generator {
    fn generate(&mut self, service: Service, out: &mut String) {
        let (name, module) = (&service.name, service.name.to_snake_case());
        out.push_str("\ncrate::service::service! {\n");
        service.comments.append_with_indent(1, out);
        let _ = writeln!(
            out,
            "    \"{}.{}\": {name}, {module}_client::{name}Client, {module}_server::{name}Server;",
            service.package, service.proto_name
        );
        for method in service.methods {
            let kind = match (method.client_streaming, method.server_streaming) {
                (false, false) => "unary",
                (false, true) => "server_streaming",
                (true, false) => "client_streaming",
                (true, true) => "streaming",
            };
            let stream = if method.server_streaming {
                format!(", {}Stream", method.proto_name)
            } else {
                String::new()
            };
            method.comments.append_with_indent(1, out);
            let _ = writeln!(
                out,
                "    \"{}\": {kind} {}({}) -> {}{stream};",
                method.proto_name, method.name, method.input_type, method.output_type
            );
            self.messages
                .extend([method.input_type, method.output_type]);
        }
        out.push_str("}\n");
    }

    fn finalize_package(&mut self, _package: &str, out: &mut String) {
        out.push_str("\ncrate::service::message::messages! {\n");
        for message in std::mem::take(&mut self.messages) {
            let _ = writeln!(out, "    {message},");
        }
        out.push_str("}\n");
    }
}
