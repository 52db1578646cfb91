package authority

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/wire"
)

// trustCheckInterval is how often a promoted datacenter checks whether the others trust its root, and the timeout for each query.
const trustCheckInterval = 5 * time.Second

var errNoSecret = errors.New("the servers do not have the root certificate's key: create a new root with `consul connect ca set-config -force-without-cross-signing`")

// reconcilePrimary activates the root of this datacenter's own provider. It is already active unless the datacenter is new or was a secondary.
func (m *caManager) reconcilePrimary(ctx context.Context, was *connectca.State) error {
	now, active := time.Now(), was.Active()
	if is := was.Pruned(now); is != was {
		return m.write(ctx, was, is)
	}
	if was.Config.ClusterID == "" { // it was a secondary that never reached its primary
		config, err := connectca.WithClusterID(was.Config)
		if err != nil {
			return err
		}
		return m.write(ctx, was, &connectca.State{Config: config})
	}
	if active != nil && connectca.NeedsKey(was.Config) {
		return m.configure(ctx, was.Config, primaryRoots{})
	}
	v, err := m.provider(ctx, was.Config)
	if err != nil {
		return err
	}
	config, root, secret, err := ownRoot(ctx, was, v)
	if err != nil {
		return err
	}
	switch {
	case active == nil:
	case active.ID != root.ID && was.Root(root.ID) == nil:
		is := was.Announce(append(slices.Clone(was.Roots), root)...) // keep the roots that the former primary trusted
		is.Config, is.Next = config, secret
		return m.write(ctx, was, is)
	case active.ID != root.ID:
		if !m.settled(ctx, was, root) {
			return nil
		}
	case v != nil:
		needed, err := m.needsSigner(ctx, was, v)
		if err != nil {
			return err
		}
		if !needed {
			return m.write(ctx, was, was.Announce()) // an announced root is no longer Vault's default
		}
		root = active // with its cross-signed certificate
	case secret == was.Secret:
		return m.write(ctx, was, was.Announce()) // it was briefly a secondary, and has announced roots that it does not need
	}
	if v != nil {
		if root, err = m.withVaultIntermediate(ctx, config, v, root); err != nil {
			return err
		}
	}
	return m.write(ctx, was, was.Activate(config, root, secret, now))
}

// ownRoot returns the root whose key this datacenter holds, creating one if necessary, and the matching configuration.
func ownRoot(ctx context.Context, ca *connectca.State, v *vaultProvider) (*wire.CAConfiguration, *wire.CARoot, *wire.CAConsulProviderState, error) {
	switch {
	case v != nil:
		root, err := v.root(ctx, ca.Config)
		return ca.Config, root, nil, err
	case ca.Secret == nil && ca.Active() != nil:
		return nil, nil, nil, errNoSecret
	case ca.Secret != nil && ca.Secret.IntermediateCert == "":
		return ca.Config, ca.Active(), ca.Secret, nil
	}
	config, err := connectca.WithClusterID(ca.Config)
	if err != nil {
		return nil, nil, nil, err
	}
	root, secret, err := ca.NextRoot(config, time.Now())
	return config, root, secret, err
}

// settled reports whether an announced root may become active. It is not cross-signed, so the proxies in all datacenters must
// trust it first. It stops waiting for other datacenters when the current signing certificate is about to expire, or keeps failing.
func (m *caManager) settled(ctx context.Context, ca *connectca.State, root *wire.CARoot) bool {
	now := time.Now()
	m.checkBy(now.Add(trustCheckInterval))
	if signer := ca.Signer(); signer != nil && now.Before(signer.NotAfter.Add(-connectca.LeafTTLOf(ca.Config))) &&
		!m.history.failing(ca.Active().SigningKeyID) {
		if lacking := m.lacking(ctx, ca, root); len(lacking) > 0 {
			m.trusted[root.ID] = now
			m.logWaiting(root.ID, fmt.Sprintf("the new root %s becomes active when these datacenters trust it: %s. Set primary_datacenter = %q on their servers. "+
				"If they run Consul, proceed with `consul connect ca set-config -force-without-cross-signing`", root.ID, strings.Join(lacking, ", "), m.Datacenter),
				logfield.Datacenter(lacking[0]))
			return false
		}
	}
	m.logWaiting(root.ID, fmt.Sprintf("the new root %s is now trusted, and becomes active once the proxies have received it", root.ID))
	return !now.Before(m.trusted.usableAt(ca, root, now))
}

// lacking returns the reachable datacenters in this mesh that do not trust a root.
func (m *caManager) lacking(ctx context.Context, ca *connectca.State, root *wire.CARoot) (names []string) {
	for _, dc := range m.Datacenters() {
		if dc == m.Datacenter {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, trustCheckInterval)
		there, err := m.rootsOf(ctx, dc, wire.QueryOptions{AllowStale: true})
		cancel()
		if err == nil && there.TrustDomain == ca.Config.TrustDomain() && (&connectca.State{Roots: there.Roots}).Root(root.ID) == nil {
			names = append(names, dc)
		}
	}
	slices.Sort(names)
	return names
}

// withVaultIntermediate returns a Vault root with a new intermediate certificate.
func (m *caManager) withVaultIntermediate(ctx context.Context, config *wire.CAConfiguration, v *vaultProvider, root *wire.CARoot) (*wire.CARoot, error) {
	root, _, err := m.newSigner(ctx, config, v, root, func(csr string) (string, error) {
		return v.SignIntermediate(ctx, csr, connectca.VaultKey(config, false), connectca.IntermediateTTLOf(config))
	})
	return root, err
}

// configurePrimary returns the state with a new configuration, and with a new root if that requires one. config is the normalized
// form of want.
func (m *caManager) configurePrimary(ctx context.Context, was *connectca.State, want, config *wire.CAConfiguration, v *vaultProvider) (*connectca.State, error) {
	now, from := time.Now(), *was
	if was.Config.Provider == connectca.Vault {
		from.CrossSign = func(rootPEM string) (string, error) { return m.crossSignInVault(ctx, was, rootPEM) }
	}
	if v == nil {
		return connectca.Configure(&from, want, now)
	}
	root, err := v.root(ctx, config)
	if err != nil {
		return nil, err
	}
	is := &from
	if active := was.Active(); active == nil || active.ID != root.ID {
		if is, err = from.Rotate(config, root, nil, now); err != nil { // before the intermediate path gets a new key
			return nil, err
		}
	} else if connectca.SameKeys(was.Config, config) {
		found, err := v.SelectIssuer(ctx, was.Signer())
		if err != nil || found {
			is.Config = config
			return is, err
		}
	}
	if root, err = m.withVaultIntermediate(ctx, config, v, is.Active()); err != nil {
		return nil, err
	}
	return is.Activate(config, root, nil, now), nil
}
