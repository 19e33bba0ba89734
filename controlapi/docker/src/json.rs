//! JSON as Go reads and writes it, directly from and to the control API's messages.
//!
//! Serde's derives would need a second set of types, and match names only in their exact letter case.

mod addresses;
mod forms;
mod read;
mod value;
mod write;

pub(crate) use self::addresses::{Address, Prefix, Texts};
pub(crate) use self::forms::{Always, Base64, NonZero, OmitEmpty, Present, Text, Words};
pub(crate) use self::read::FromJson;
pub(crate) use self::value::Value;
pub(crate) use self::write::{Members, Object, Raw, ToJson, array, fixed_time, object};

/// Implements [`Members`] from a table of members and their fields.
///
/// `Node(id) + meta { "Spec" => spec as Present }` writes `ID`, then the members of `meta`, and then calls
/// `Present::write(out, "Spec", &self.spec)`. `forms.rs` and `addresses.rs` have all forms.
/// `in WORDS` in place of a form calls `WORDS.write`.
macro_rules! to_json {
    ($($type:ident $(($id:ident))? $(+ $inline:ident)* { $($name:literal => $field:ident $(as $form:ident)? $(in $words:ident)?),* $(,)? })+) => {$(
        impl $crate::json::Members for $type {
            fn members(&self, out: &mut $crate::json::Object<'_>) {
                $(out.put("ID", &self.$id);)?
                $(out.inline(self.$inline.as_ref());)*
                $($crate::json::form!($(as $form)? $(in $words)?, write(out, $name, &self.$field));)*
            }
        }
    )+};
}

/// Like [`to_json`], and implements [`FromJson`] with the forms' `read`. Other fields get their defaults.
macro_rules! json_both_ways {
    ($($type:ident $(+ $inline:ident)* { $($name:literal => $field:ident $(as $form:ident)? $(in $words:ident)?),* $(,)? })+) => {$(
        $crate::json::to_json! { $type $(+ $inline)* { $($name => $field $(as $form)? $(in $words)?),* } }

        impl $crate::json::FromJson for $type {
            fn read(json: &$crate::json::Value) -> $crate::error::Result<Self> {
                let mut message = Self::default();
                $(message.$inline = Some($crate::json::FromJson::read(json)?);)*
                $(message.$field = $crate::json::form!($(as $form)? $(in $words)?, read(json, $name))?;)*
                Ok(message)
            }
        }
    )+};
}

macro_rules! form {
    (, $($call:tt)+) => { $crate::json::OmitEmpty::$($call)+ };
    (as $form:ident, $($call:tt)+) => { $crate::json::$form::$($call)+ };
    (in $words:ident, $($call:tt)+) => { $words.$($call)+ };
}

pub(crate) use {form, json_both_ways, to_json};
