package authority

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/authority/vault"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
)

// probeService is the service name in test certificates. Their keys are discarded.
const probeService = "consul-ca-check"

// checkVault returns an error if Vault does not sign valid requests, and logs the settings that are not in effect. It requests a test
// certificate once for each configuration and signer, after a failed test, and if force is set.
func (m *caManager) checkVault(ctx context.Context, force bool) error {
	ctx, cancel := context.WithTimeout(ctx, taskTimeout)
	defer cancel()
	view := m.View()
	ca := endpoint.CAState(view)
	if ca.Active() == nil {
		return nil
	}
	if err := checkIsolation(view); err != nil {
		return err
	}
	v, err := m.vaultOf(ca.Config)
	if v == nil {
		m.setUnmet(nil)
		return err
	}
	if !force && v.probed == ca.Active().SigningKeyID {
		return nil
	}
	v.probed = ""
	unmet, err := m.probe(ctx, ca, v)
	if err != nil && !vault.IsRateLimited(err) {
		if err := v.setUp(ctx); err != nil { // the role may have been changed or deleted
			return err
		}
		unmet, err = m.probe(ctx, ca, v)
	}
	switch {
	case vault.IsRateLimited(err):
		return nil
	case err != nil:
		m.history.failed(ca.Active().SigningKeyID)
		return fmt.Errorf("a test certificate could not be signed: %w", err)
	}
	v.probed, m.history = ca.Active().SigningKeyID, signerHistory{}
	m.setUnmet(slices.Concat(unmet, ca.UnmetInVault(m.secondary()), v.UnmetNamespaces(ctx)))
	return nil
}

var errRevoked = errors.New("the mesh intermediate certificate was revoked in Vault, and is not replaced yet; see `consul connect ca status`")

// checkRevocation records whether Vault's root path has revoked the signer. No request would fail, because the intermediate path does
// not know about it.
func (m *caManager) checkRevocation(ctx context.Context, v *vaultProvider) error {
	ca := endpoint.CAState(m.View())
	signer := ca.Signer()
	if signer == nil || m.isRevoked(ca) {
		return nil
	}
	revoked, err := v.IsRevoked(ctx, signer)
	if revoked {
		m.revoked.Store(signer)
		v.probed = ""
		m.log.Warn("the mesh intermediate certificate was revoked in Vault; no certificates are issued until it is replaced")
	}
	return err
}

// isRevoked reports whether a check has found the signer revoked.
func (m *caManager) isRevoked(ca *connectca.State) bool {
	revoked := m.revoked.Load()
	return revoked != nil && revoked.Equal(ca.Signer())
}

// stillFails gives a signer that is due for replacement a last test, because the cause may have been repaired since the previous check.
func (m *caManager) stillFails(ctx context.Context, ca *connectca.State, v *vaultProvider) bool {
	keyID := ca.Active().SigningKeyID
	if !m.history.mayReplace(keyID, time.Now()) {
		return false
	}
	_, err := m.probe(ctx, ca, v)
	if err == nil || vault.IsRateLimited(err) {
		return false
	}
	if m.replacing != keyID {
		m.replacing = keyID
		m.log.Warn("Vault does not sign with the mesh intermediate certificate; replacing it", zap.Error(err))
	}
	return true
}

// probe requests a test certificate. It reports LeafCertTTL if Vault has shortened the lifetime.
func (m *caManager) probe(ctx context.Context, ca *connectca.State, v *vaultProvider) ([]connectca.Unmet, error) {
	_, csr, err := connectca.Request(ca.Config.TrustDomain(), m.Datacenter, probeService)
	if err != nil {
		return nil, err
	}
	chain, err := m.signLeaf(ctx, ca, v, csr)
	if err != nil {
		return nil, err
	}
	leaf, err := agentca.Parse(chain)
	if err != nil {
		return nil, err
	}
	return ca.UnmetByLeaf(leaf, time.Now()), nil
}

// setUnmet records the settings that are not in effect, and logs the new ones.
func (m *caManager) setUnmet(all []connectca.Unmet) {
	for _, u := range all {
		if !slices.Contains(m.unmet, u) {
			m.log.Warn("a mesh CA setting is not in effect", zap.String("setting", u.Setting), zap.String("reason", u.Reason))
		}
	}
	m.unmet = all
}

// logIgnoredConfig warns once per term if the server's configuration has Vault settings that the datacenter does not use.
func (m *caManager) logIgnoredConfig(ca *connectca.State) {
	if m.compared || m.Initial.Provider != connectca.Vault {
		return
	}
	m.compared = true
	if names := connectca.Differences(&m.Initial, ca.Config); len(names) > 0 {
		m.log.Warn("connect.ca_provider and connect.ca_config apply only to a new datacenter, and differ from the CA's configuration; "+
			"change that with `consul connect ca set-config`", zap.Strings("settings", names))
	}
}
