# A CA for the links between pods alone, and one certificate that all pods share, issued by cert-manager 1.x.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: kassa-self-signed, labels: {app.kubernetes.io/name: kassa}}
spec: {selfSigned: {}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: kassa-ca, labels: {app.kubernetes.io/name: kassa}}
spec:
  isCA: true
  commonName: kassa CA
  secretName: kassa-ca
  duration: 87600h
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {name: kassa-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: kassa-ca, labels: {app.kubernetes.io/name: kassa}}
spec: {ca: {secretName: kassa-ca}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: kassa-tls, labels: {app.kubernetes.io/name: kassa}}
spec:
  secretName: kassa-tls
  dnsNames: [fabric.kassa]
  usages: [digital signature, server auth, client auth]
  duration: 2160h
  renewBefore: 720h
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {name: kassa-ca}
