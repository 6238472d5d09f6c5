/**
 * Makes OpenSSL trust an intermediate CA whose root it does not have. cert-manager often provides only the
 * intermediate.
 *
 * Node's option `allowPartialTrustChain` does this for clients, but `tls.Server` ignores it. The intermediate is
 * therefore rewritten as a `TRUSTED CERTIFICATE`, which is the certificate followed by the uses that it is trusted for.
 */
import { X509Certificate } from 'node:crypto';

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** OpenSSL's trust settings in DER: a sequence that holds the list of the OIDs `serverAuth` and `clientAuth`. */
const TRUSTED_FOR_TLS = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex');

/**
 * Returns the CA certificates with each intermediate marked as trusted, unless its issuer is among them too. In that
 * case the chain is verified up to the issuer, as usual.
 */
export function withTrustAnchors(pem: string): string {
  const all = (pem.match(CERTIFICATE) ?? []).flatMap((text) => parse(text) ?? []);
  return pem.replace(CERTIFICATE, (text) => {
    const certificate = parse(text);
    if (certificate?.ca !== true || all.some((one) => certificate.checkIssued(one))) return text;
    const base64 = Buffer.concat([certificate.raw, TRUSTED_FOR_TLS]).toString('base64');
    const lines = base64.match(/.{1,64}/g) ?? [];
    return [
      '-----BEGIN TRUSTED CERTIFICATE-----',
      ...lines,
      '-----END TRUSTED CERTIFICATE-----',
    ].join('\n');
  });
}

function parse(text: string): X509Certificate | undefined {
  try {
    return new X509Certificate(text);
  } catch {
    // A damaged certificate is left as it is, and OpenSSL does not trust it.
    return undefined;
  }
}
