//! Normalises the names of Python projects, which manifests and indexes spell differently.

/// Normalises a name as PEP 503 defines it.
pub fn normal_name(name: &str) -> String {
    quorate_proto::result::canonical_tool_name(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_one_name_are_equal() {
        for name in ["Zope.Interface", "zope-interface", "ZOPE__interface", "zope-_.interface"] {
            assert_eq!(normal_name(name), "zope-interface");
        }
    }
}
