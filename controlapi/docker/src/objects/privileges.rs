//! The security settings of a container.

use store_objects::wire::Privileges;
use store_objects::wire::privileges::credential_spec::Source;
use store_objects::wire::privileges::{AppArmorOpts, CredentialSpec, SeLinuxContext, SeccompOpts};

use super::words::{APPARMOR, SECCOMP};
use crate::error::{Error, Result};
use crate::json::{FromJson, Members, Object, Value, json_both_ways};

json_both_ways! {
    Privileges {
        "CredentialSpec" => credential_spec as Always,
        "SELinuxContext" => selinux_context as Always,
        "Seccomp" => seccomp,
        "AppArmor" => apparmor,
        "NoNewPrivileges" => no_new_privileges as Always,
    }
    CredentialSpec + source {}
    SeLinuxContext {
        "Disable" => disable as Always,
        "User" => user as Always,
        "Role" => role as Always,
        "Type" => r#type as Always,
        "Level" => level as Always,
    }
    SeccompOpts { "Mode" => mode in SECCOMP, "Profile" => profile as Base64 }
    AppArmorOpts { "Mode" => mode in APPARMOR }
}

impl Members for Source {
    fn members(&self, out: &mut Object<'_>) {
        let [config, file, registry] = match self {
            Self::Config(config) => [config, "", ""],
            Self::File(file) => ["", file, ""],
            Self::Registry(registry) => ["", "", registry],
        };
        out.always("Config", config);
        out.always("File", file);
        out.always("Registry", registry);
    }
}

/// The first source that is given.
impl FromJson for Source {
    fn read(json: &Value) -> Result<Self> {
        let given = |name| {
            json.get(name)
                .map(|text: String| (!text.is_empty()).then_some(text))
        };
        given("Config")?
            .map(Self::Config)
            .or(given("File")?.map(Self::File))
            .or(given("Registry")?.map(Self::Registry))
            .ok_or_else(|| Error::invalid("invalid CredentialSpec; give Config, File or Registry"))
    }
}
