package authority

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/authority/vault"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// vaultCheckInterval is the time between checks that Vault is available.
const vaultCheckInterval = time.Minute

// Clusters that share an intermediate path compete for its default issuer if their policy allows no other.
const (
	signAttempts = 20
	signJitter   = 20 * time.Millisecond // grows by this much with each attempt
)

// vaultProvider is the Vault provider for one configuration. Only the manager's tasks use prepared, probed and renewAt.
type vaultProvider struct {
	*vault.Client
	config   *wire.CAConfiguration
	prepared bool      // the intermediate path and its role exist
	probed   string    // the key ID of the signer whose last test certificate succeeded
	renewAt  time.Time // when to renew the token
}

// checkIsolation returns an error if the Vault settings are from a snapshot of other servers. If those still run, both leaders
// would replace and delete each other's intermediate CA. Every task that may contact Vault checks this first.
func checkIsolation(view *state.View) error {
	if _, _, config := view.CARoots(nil); view.Isolation(nil).BlocksCA(config) {
		return fmt.Errorf("the leader is not allowed to contact Vault: %w", endpoint.ErrIsolated)
	}
	return nil
}

// openVault returns a configuration's Vault provider, or nil if it uses another one. It sends no request.
func openVault(config *wire.CAConfiguration) (*vaultProvider, error) {
	if config.Provider != connectca.Vault {
		return nil, nil
	}
	client, err := vault.New(config.Config)
	if err != nil {
		return nil, err
	}
	return &vaultProvider{Client: client, config: config}, nil
}

// vaultSettings returns the provider's settings if the provider is Vault. Another provider stores Vault's settings unchecked.
func vaultSettings(config *wire.CAConfiguration) map[string]any {
	if config.Provider != connectca.Vault {
		return nil
	}
	return config.Config
}

// vaultOf is openVault for the active configuration. All requests share its connections and its login.
func (m *caManager) vaultOf(config *wire.CAConfiguration) (*vaultProvider, error) {
	if v := m.vault.Load(); v != nil && config.Provider == connectca.Vault && reflect.DeepEqual(v.config.Config, config.Config) {
		return v, nil
	}
	v, err := openVault(config)
	m.vault.Store(v)
	return v, err
}

// provider returns the active configuration's Vault provider, ready for use, or nil for the built-in provider.
func (m *caManager) provider(ctx context.Context, config *wire.CAConfiguration) (*vaultProvider, error) {
	v, err := m.vaultOf(config)
	if v == nil {
		return nil, err
	}
	if err := m.prepare(ctx, v); err != nil {
		return v, err
	}
	return v, m.checkRevocation(ctx, v)
}

// prepare checks the token, renews it at half of its TTL, and sets up the intermediate path once.
func (m *caManager) prepare(ctx context.Context, v *vaultProvider) error {
	if now := time.Now(); !now.Before(v.renewAt) {
		left, err := v.RenewToken(ctx)
		if err != nil {
			return err
		}
		if v.renewAt = now.Add(checkInterval); left > 0 {
			v.renewAt = now.Add(min(left/2, checkInterval))
		}
	} else if err := v.CheckToken(ctx); err != nil {
		return err
	}
	m.checkBy(time.Now().Add(vaultCheckInterval))
	m.checkBy(v.renewAt)
	if v.prepared {
		return nil
	}
	var inUse *vault.Client
	if ca := endpoint.CAState(m.View()); ca.Active() != nil && ca.Config != nil {
		inUse, _ = vault.New(vaultSettings(ca.Config)) // nil for a different provider
	}
	if err := v.CheckPaths(ctx, inUse); err != nil {
		return err
	}
	return v.setUp(ctx)
}

// setUp creates or repairs the intermediate path and its role.
func (v *vaultProvider) setUp(ctx context.Context) error {
	err := v.Prepare(ctx, connectca.IntermediateTTLOf(v.config), connectca.LeafTTLOf(v.config))
	v.prepared = err == nil
	return err
}

// logUnusedPath names a replaced configuration's intermediate path. Only an operator can know that it is safe to unmount: a cluster and
// its restored copy have the same path and certificate.
func (m *caManager) logUnusedPath(replaced *wire.CAConfiguration, next *vaultProvider) {
	old, _ := openVault(replaced) // invalid settings have mounted nothing
	if old != nil && (next == nil || next.IntermediatePath() != old.IntermediatePath()) {
		m.log.Info("the previous IntermediatePKIPath stays mounted; if no other cluster uses it, remove it with `vault secrets disable`",
			zap.String("path", old.IntermediatePath()))
	}
}

// root returns the root in Vault, generating one if necessary.
func (v *vaultProvider) root(ctx context.Context, config *wire.CAConfiguration) (*wire.CARoot, error) {
	chain, err := v.Root(ctx, connectca.VaultKey(config, false), connectca.RootTTLOf(config))
	if err != nil {
		return nil, err
	}
	return connectca.DescribeRoot(config, chain)
}

var errNotInVault = errors.New("the CA provider just changed; try again")

func (m *caManager) signInVault(ctx context.Context, r *messages.SignInVault) (string, error) {
	view := m.View()
	ca := endpoint.CAState(view)
	config := ca.Config
	if config == nil || config.Provider != connectca.Vault {
		return "", errNotInVault
	}
	if err := checkIsolation(view); err != nil {
		return "", err
	}
	v, err := m.vaultOf(config)
	switch {
	case err != nil:
		return "", err
	case r.Intermediate:
		return v.SignIntermediate(ctx, r.CSR, connectca.VaultKey(config, true), connectca.IntermediateTTLOf(config))
	}
	return m.signLeaf(ctx, ca, v, r.CSR)
}

// signLeaf returns a leaf certificate followed by its issuer's. That is this datacenter's own issuer or, if another cluster keeps
// replacing the default, one under the same root.
func (m *caManager) signLeaf(ctx context.Context, ca *connectca.State, v *vaultProvider, csrPEM string) (string, error) {
	if m.isRevoked(ca) {
		return "", errRevoked
	}
	ttl, err := ca.VaultLeafTTL(time.Now())
	if err != nil {
		return "", err
	}
	for attempt := range signAttempts {
		cert, issuer, err := v.SignLeaf(ctx, csrPEM, ttl)
		if err != nil {
			return "", err
		}
		if next := m.installed.Load(); ca.SignsWith(issuer) || next != nil && next.SignsWith(issuer) || attempt > 0 && ca.RootHasSigned(issuer) {
			return cert + issuer, nil
		}
		wallclock.Pause(ctx, time.Duration(attempt)*rand.N(signJitter))
		found, err := v.SelectIssuer(ctx, ca.Signer())
		if err != nil {
			return "", err
		}
		if !found {
			break
		}
	}
	return "", fmt.Errorf("Vault's path %s does not sign with this datacenter's intermediate certificate; %s", v.IntermediatePath(), v.SharedPathRemedy())
}

// crossSignInVault makes the active configuration's Vault cross-sign a new root.
func (m *caManager) crossSignInVault(ctx context.Context, ca *connectca.State, rootPEM string) (string, error) {
	v, err := m.vaultOf(ca.Config)
	if err != nil {
		return "", err
	}
	return v.CrossSign(ctx, rootPEM)
}
