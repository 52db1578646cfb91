package upgrade

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/hashicorp/consul/api"
)

// check verifies certificates, intentions, stored writes and DNS in both datacenters.
func (d *deployment) check(stage string) {
	d.Helper()
	d.checks++
	if d.hasMesh() {
		for _, dc := range d.datacenters {
			d.await(stage+": a new certificate in "+dc.name, func() error { return d.issueCertificate(dc) })
		}
		d.checkIntentions(stage)
	}
	for _, dc := range d.datacenters {
		acknowledged := d.load.acknowledgedWrites(dc)
		for _, a := range dc.Agents() {
			d.await(stage+": the acknowledged writes at "+a.Name, func() error { return hasKeys(a.Client(), acknowledged) })
			d.await(stage+": DNS at "+a.Name, func() error { return resolveShop(a.DNSAddr) })
		}
	}
	if d.load.report(stage); d.Failed() {
		d.FailNow()
	}
}

// issueCertificate requests a certificate that no agent has cached, and verifies it against the roots of the primary datacenter.
func (d *deployment) issueCertificate(dc *datacenter) error {
	leaf, _, err := dc.client.Client().Agent().ConnectCALeaf(fmt.Sprint("new-service-", d.checks), nil)
	if err != nil {
		return err
	}
	pair, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
	if err != nil {
		return err
	}
	roots, _, err := d.datacenters[0].client.Client().Connect().CARoots(nil)
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	options.Intermediates.AppendCertsFromPEM([]byte(leaf.CertPEM))
	for _, root := range roots.Roots {
		options.Roots.AppendCertsFromPEM([]byte(root.RootCertPEM))
	}
	_, err = pair.Leaf.Verify(options)
	return err
}

// checkIntentions allows and then denies a caller in the primary datacenter, and waits until the proxy in the secondary one applies each.
func (d *deployment) checkIntentions(stage string) {
	d.Helper()
	for _, action := range []api.IntentionAction{api.IntentionActionAllow, api.IntentionActionDeny} {
		d.await(stage+": write an intention", func() error {
			_, _, err := d.datacenters[0].client.Client().ConfigEntries().Set(&api.ServiceIntentionsConfigEntry{
				Kind: api.ServiceIntentions, Name: "db",
				Sources: []*api.SourceIntention{{Name: allowed, Action: api.IntentionActionAllow}, {Name: toggled, Action: action}},
			}, nil)
			return err
		})
		d.await(fmt.Sprintf("%s: the intention %s => db (%s)", stage, toggled, action), func() error {
			if err := d.callDatabase(toggled); (err == nil) != (action == api.IntentionActionAllow) {
				return errors.Join(errors.New("it is not enforced"), err)
			}
			return d.callDatabase(allowed)
		})
	}
}

// hasKeys reads stale, so that each server shows its own state.
func hasKeys(client *api.Client, keys []string) error {
	pairs, _, err := client.KV().List(loadPrefix, &api.QueryOptions{AllowStale: true})
	if err != nil {
		return err
	}
	stored := map[string]string{}
	for _, pair := range pairs {
		stored[pair.Key] = string(pair.Value)
	}
	for _, key := range keys {
		if stored[key] != key {
			return fmt.Errorf("the key %s has the value %q", key, stored[key])
		}
	}
	return nil
}
