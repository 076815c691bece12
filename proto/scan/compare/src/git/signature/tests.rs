//! Tests which commits and tags count as signed.

use super::*;

const BY_GPG: &str = "\
-----BEGIN PGP SIGNATURE-----

iHUEABYIAB0WIQRV2iCB3qQ2eDl2M4vXV/DuypQwtAUCazM/wgAKCRDXV/DuypQw
tIkzAQDk1wOHkAeD61yqj4/7JOrTYRztHrFvC/Oaslw0vgkTzAEA7BetsCvdY4bn
kGQHxbpN0r7OxqBbSYyZG5ww+9oGFg4=
=65k8
-----END PGP SIGNATURE-----
";
const BY_SSH_KEYGEN: &str = "\
-----BEGIN SSH SIGNATURE-----
U1NIU0lHAAAAAQAAADMAAAALc3NoLWVkMjU1MTkAAAAgQmXP6Dd/+zZaUyYDpHRmMtqy3F
0yXUtKJNAXPVBexwcAAAADZ2l0AAAAAAAAAAZzaGE1MTIAAABTAAAAC3NzaC1lZDI1NTE5
AAAAQLZKjydmLHCV9auQE0ypTe74jViBn3IZ91I3sObjgpR9PtmP2sQSVAKGNabsqd1jnY
jP5hlOd7VNnx/oA7tS0gw=
-----END SSH SIGNATURE-----
";
const CMS_IN_DER: &str = "\
-----BEGIN SIGNED MESSAGE-----
MIHABgkqhkiG9w0BBwKggbIwga8CAQExDTALBglghkgBZQMEAgEwCwYJKoZIhvcN
AQcBMYGNMIGKAgEBMCQwDDEKMAgGA1UEAwwBYQIUZj0m47WiAgZvMgbD7bloT2lU
37MwCwYJYIZIAWUDBAIBMAoGCCqGSM49BAMCBEYwRAIgbeXgDcceiGsSi39/Zcbb
/XdSoKPb5zbehRRe3m3NGx8CIEQQF5uANnmvVB07NN3NJcYltyoKXTxSptNhKvhh
iHMw
-----END SIGNED MESSAGE-----
";
/// An X.509 signature whose BER elements have indefinite lengths, as `gpgsm` writes them.
const CMS_IN_BER: &str = "\
-----BEGIN SIGNED MESSAGE-----
MIAGCSqGSIb3DQEHAqCAMIACAQExDTALBglghkgBZQMEAgEwgAYJKoZIhvcNAQcB
oIAkgAQCeAoAAAAAAAAxgY0wgYoCAQEwJDAMMQowCAYDVQQDDAFhAhRmPSbjtaIC
Bm8yBsPtuWhPaVTfszALBglghkgBZQMEAgEwCgYIKoZIzj0EAwIERjBEAiACkFd6
XnWiueEpT0jlpbgiR97HPX4PNFTXIMGcCNLa2QIgW+7aAv6KKLiGWW1XBi7t+kQy
PUiAsY+lGJCSmr3LBT8AAAAAAAA=
-----END SIGNED MESSAGE-----
";

fn commit(header: &str, armor: &str) -> Vec<u8> {
    let signature = format!("{header} {}\n\nmessage\n", armor.trim_end().replace('\n', "\n "));
    // The author's name is in Latin-1, which git allows.
    [b"tree 0\nauthor Ren\xe9 <a@example.org> 0 +0000\n", signature.as_bytes()].concat()
}

fn tag(armor: &str) -> Vec<u8> {
    format!("object 0\ntype commit\ntag v1\n\nmessage\n{armor}").into_bytes()
}

#[test]
fn a_signature_of_each_format_counts() {
    for armor in [BY_GPG, BY_SSH_KEYGEN, CMS_IN_DER, CMS_IN_BER] {
        assert!(is_signed(&commit("gpgsig", armor), SignedObject::Commit), "{armor}");
        assert!(is_signed(&commit("gpgsig-sha256", armor), SignedObject::Commit), "{armor}");
        assert!(is_signed(&tag(armor), SignedObject::Tag), "{armor}");
    }
}

#[test]
fn a_header_that_does_not_parse_is_not_a_signature() {
    assert!(!is_signed(&commit("gpgsig", "junk"), SignedObject::Commit));
    assert!(!is_signed(&commit("gpgsignature", BY_GPG), SignedObject::Commit));
    for armor in [BY_GPG, BY_SSH_KEYGEN, CMS_IN_DER, CMS_IN_BER] {
        let begin = armor.lines().next().expect("the armor has lines");
        let bytes = unarmored(armor).expect("the armor is valid");
        let truncated = (0..bytes.len()).map(|length| &bytes[..length]);
        for content in truncated.chain([b"junk".as_slice()]) {
            let broken = format!("{begin}\n{}\n{}\n", BASE64.encode(content), begin.replace("BEGIN", "END"));
            assert!(!is_signed(&commit("gpgsig", &broken), SignedObject::Commit), "{broken}");
            assert!(!is_signed(&tag(&broken), SignedObject::Tag), "{broken}");
        }
    }
}
