package authority

import (
	"context"
	"fmt"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages/wire"
)

// reconcileSecondary makes the datacenter trust the primary's roots, and sign with an intermediate under the active one.
func (m *caManager) reconcileSecondary(ctx context.Context, was *connectca.State, primary primaryRoots) error {
	now := time.Now()
	root, unknown := primary.active(m.Primary)
	// Trust comes first and needs neither a token nor Vault, because the primary already signs with its root.
	if unknown == nil && was.Active() != nil {
		if is := was.Pruned(now).Announce(primary.roots.Roots...); is != was {
			return m.write(ctx, was, is)
		}
	}
	v, err := m.provider(ctx, was.Config) // even if the primary is unreachable, because this renews the Vault token
	switch {
	case err != nil:
		return err
	case unknown != nil:
		return unknown
	}
	if at := m.trusted.usableAt(was, root, now); now.Before(at) {
		m.logWaiting(root.ID, fmt.Sprintf("root %s of the primary datacenter %s is now trusted, and becomes active once the proxies have received it", root.ID, m.Primary),
			logfield.Datacenter(m.Primary))
		m.checkBy(at)
		return nil
	}
	if active := was.Active(); active != nil && active.ID == root.ID && was.Config.TrustDomain() == primary.roots.TrustDomain {
		if needed, err := m.needsSigner(ctx, was, v); !needed {
			return err
		}
	}
	is, err := m.withIntermediate(ctx, was, was.Config, v, primary)
	if err != nil {
		return err
	}
	return m.write(ctx, was, is)
}

// withIntermediate returns the state with a new intermediate certificate, signed by the primary datacenter.
func (m *caManager) withIntermediate(ctx context.Context, was *connectca.State, config *wire.CAConfiguration, v *vaultProvider, primary primaryRoots) (*connectca.State, error) {
	root, err := primary.active(m.Primary)
	if err != nil {
		return nil, err
	}
	config = connectca.ForSecondary(config, primary.roots.TrustDomain)
	root, secret, err := m.newSigner(ctx, config, v, root, func(csr string) (cert string, err error) {
		if err = m.Invoke(ctx, dispatch.ConnectCASignIntermediate, &wire.CASignRequest{Datacenter: m.Primary, CSR: csr}, &cert); err != nil {
			err = fmt.Errorf("get an intermediate certificate from the primary datacenter %s: %w", m.Primary, err)
		}
		return cert, err
	})
	if err != nil {
		return nil, err
	}
	return was.Activate(config, root, secret, time.Now()).Announce(primary.roots.Roots...), nil
}

// configureSecondary returns the state with a new configuration. Only a new key or provider needs the primary datacenter.
func (m *caManager) configureSecondary(ctx context.Context, was *connectca.State, config *wire.CAConfiguration, v *vaultProvider, primary primaryRoots) (*connectca.State, error) {
	if was.NamesRoot(config) {
		return nil, fmt.Errorf("the root certificate and its key belong to the primary datacenter: set PrivateKey and RootCert in %s, for example with `consul connect ca set-config -datacenter=%[1]s`", m.Primary)
	}
	keeps := was.Active() == nil || connectca.SameKeys(was.Config, config)
	if keeps && v != nil && was.Active() != nil {
		found, err := v.SelectIssuer(ctx, was.Signer())
		if err != nil {
			return nil, err
		}
		keeps = found
	}
	if !keeps {
		return m.withIntermediate(ctx, was, config, v, primary)
	}
	is := *was
	is.Config = config
	return &is, nil
}
