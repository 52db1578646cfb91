package authority

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// checkInterval is the longest time between two checks of the CA.
	checkInterval = time.Hour
	// taskTimeout limits each of the manager's tasks.
	taskTimeout = time.Minute
	// minRenewalInterval is the minimum time between two renewals. A certificate from a host with a wrong clock may be due immediately.
	minRenewalInterval = 10 * time.Minute
)

// caManager changes the CA during one leadership term. Its methods block. The actor runs reconcile and configure on goroutines, one
// at a time; signInVault runs concurrently with them, and uses only Config, vault, installed and revoked.
type caManager struct {
	Config
	log   *zap.Logger
	term  *leading.Term
	vault atomic.Pointer[vaultProvider] // for the active configuration

	// installed has the latest signer that this leader gave to Vault, which signs with it before the state is written.
	installed atomic.Pointer[connectca.State]
	// revoked holds the latest signer that Vault's root path has revoked. The intermediate path would still sign with it.
	revoked atomic.Pointer[x509.Certificate]

	trusted   trustedSince
	nextCheck time.Time         // when the next check is due
	renewed   time.Time         // when this leader last obtained an intermediate certificate
	waiting   string            // the last log line about a root that is not yet active
	unmet     []connectca.Unmet // at the last test of Vault
	compared  bool              // Initial was compared with the stored configuration
	history   signerHistory     // only with Vault
	replacing string            // the key ID of the last signer that was logged as failing

	store  <-chan struct{} // the state's Abandoned channel at the last check
	active string          // the ID of its active root
	index  uint64          // at which its CA last changed
}

func newCAManager(cfg Config, log *zap.Logger, term *leading.Term) *caManager {
	return &caManager{Config: cfg, log: log, term: term}
}

// reconcile makes the next change that the CA needs, and returns the time of the next check. Every change triggers another check.
func (m *caManager) reconcile(ctx context.Context, primary primaryRoots) (again time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, taskTimeout)
	defer cancel()
	now, view := time.Now(), m.View()
	was := endpoint.CAState(view)
	m.nextCheck, m.trusted = now.Add(checkInterval), m.trusted.update(was.Roots, now)
	if was.Config == nil { // the leader actor writes the first one
		return m.nextCheck, nil
	}
	m.logIgnoredConfig(was)
	if err := cmp.Or(connectca.CheckProvider(was.Config), checkIsolation(view)); err != nil {
		return m.nextCheck, err
	}
	if is := m.repaired(was, view.Abandoned()); is != was {
		return now, m.write(ctx, was, is)
	}
	if m.secondary() {
		err = m.reconcileSecondary(ctx, was, primary)
	} else {
		err = m.reconcilePrimary(ctx, was)
	}
	return m.nextCheck, err
}

// repaired returns the state with the repairs needed after an interrupted change or a snapshot restore, or was if there are none.
func (m *caManager) repaired(was *connectca.State, store <-chan struct{}) *connectca.State {
	active := was.Active()
	if active == nil {
		return was
	}
	index := max(active.ModifyIndex, was.Config.ModifyIndex)
	restored := m.store != nil && m.store != store && (m.active != active.ID || index < m.index)
	m.store, m.active, m.index = store, active.ID, index
	if !restored {
		return was.Unstaged()
	}
	// The restored CA has an index from the snapshot. Rewrite it, because agents and other datacenters are blocking on a higher one,
	// and the next restore compares it with its snapshot's.
	is, again := *was, *active
	is.Roots = slices.Clone(was.Roots)
	is.Roots[slices.Index(is.Roots, active)] = &again
	return &is
}

// checkBy schedules the next check no later than at.
func (m *caManager) checkBy(at time.Time) {
	if at.Before(m.nextCheck) {
		m.nextCheck = at
	}
}

// needsSigner reports whether the datacenter needs a new intermediate certificate for its active root. v is nil for the built-in
// provider.
func (m *caManager) needsSigner(ctx context.Context, ca *connectca.State, v *vaultProvider) (bool, error) {
	usable := ca.CanSign()
	if v != nil {
		found, err := v.SelectIssuer(ctx, ca.Signer())
		if err == nil && !found { // the path may have been unmounted
			err = v.setUp(ctx)
		}
		if err != nil {
			return false, err
		}
		usable = found && !m.isRevoked(ca) && !m.stillFails(ctx, ca, v)
	}
	due, expires := ca.RenewAt()
	if !usable || !expires {
		return !usable, nil
	}
	if soonest := m.renewed.Add(minRenewalInterval); due.Before(soonest) {
		due = soonest
	}
	if !time.Now().Before(due) {
		return true, nil
	}
	m.checkBy(due)
	return false, nil
}

// newSigner generates a key and calls sign to get an intermediate certificate for it. It returns the root with that certificate
// and, for the built-in provider, the provider state.
func (m *caManager) newSigner(ctx context.Context, config *wire.CAConfiguration, v *vaultProvider, root *wire.CARoot,
	sign func(csrPEM string) (string, error),
) (signed *wire.CARoot, secret *wire.CAConsulProviderState, err error) {
	var key, csr string
	if v == nil {
		key, csr, err = connectca.RequestForIntermediate(config)
	} else {
		key, csr, err = v.Request(ctx, connectca.VaultKey(config, m.secondary()))
	}
	if err != nil {
		return nil, nil, err
	}
	cert, err := sign(csr)
	if err == nil {
		signed, err = connectca.WithIntermediate(root, csr, cert, time.Now())
	}
	if err == nil && v != nil {
		m.installed.Store(new(connectca.State).Activate(config, signed, nil, time.Now()))
		m.history.installing(time.Now())
		err = v.Install(ctx, key, cert, endpoint.CAState(m.View()).Signer())
	}
	switch {
	case err != nil && v != nil:
		v.Discard(ctx, key)
	case err == nil && v == nil:
		secret = connectca.IntermediateSecret(config, signed, key)
	}
	if err == nil {
		m.renewed = time.Now()
	}
	return signed, secret, err
}

// configure applies a new CA configuration.
func (m *caManager) configure(ctx context.Context, want *wire.CAConfiguration, primary primaryRoots) error {
	ctx, cancel := context.WithTimeout(ctx, taskTimeout)
	defer cancel()
	view := m.View()
	was := endpoint.CAState(view)
	if was.Config == nil {
		return connectca.ErrNotReady
	}
	if err := checkIsolation(view); err != nil { // a change would also use the stored credentials, to cross-sign the new root
		return err
	}
	config, err := connectca.Normalize(was.Config, want)
	if err != nil {
		return err
	}
	v, err := openVault(config)
	if v != nil {
		err = v.CheckLoginFiles(m.VaultSecretDirs, vaultSettings(was.Config))
	}
	if err == nil && v != nil {
		if active := m.vault.Load(); active != nil {
			active.prepared = false // if the change fails, the next check restores the role
		}
		err = m.prepare(ctx, v)
	}
	if err != nil {
		return fmt.Errorf("error configuring provider: %w", err) // Consul's wording
	}
	var is *connectca.State
	if m.secondary() {
		is, err = m.configureSecondary(ctx, was, config, v, primary)
	} else {
		is, err = m.configurePrimary(ctx, was, want, config, v)
	}
	if err == nil {
		err = m.write(ctx, was, is)
	}
	if err == nil {
		m.vault.Store(v)
		m.history.resetBackoff()
		m.logUnusedPath(was.Config, v)
	}
	return err
}

// errChanged is returned if the state has changed since the manager read it, for example after a restore.
var errChanged = errors.New("the CA has changed concurrently; check its configuration and try again")

// write commits the change from one CA state to another, and logs it.
func (m *caManager) write(ctx context.Context, was, is *connectca.State) error {
	for i, step := range connectca.Steps(was, is) {
		step.Datacenter = m.Datacenter
		switch result, err := m.term.Propose(ctx, wire.ConnectCARequestType, step); {
		case leading.IsRejected(err):
			return fmt.Errorf("write the CA state: %w", err)
		case i > 0 && errors.Is(err, messages.ErrNotLeader): // the earlier steps are written
			return messages.ErrLeadershipLost
		case err != nil:
			return err
		case result == false:
			return errChanged
		}
	}
	m.logChange(was, is)
	return nil
}

func (m *caManager) logChange(was, is *connectca.State) {
	before, signer := was.Active(), is.Signer()
	if signer == nil {
		return
	}
	fields := []zap.Field{zap.String("root", is.Active().ID), zap.Time("signs_until", signer.NotAfter)}
	switch {
	case before == nil:
		m.log.Info("initialized the mesh CA", fields...)
	case was.Config.ClusterID != is.Config.ClusterID:
		m.log.Info(fmt.Sprintf("the mesh has moved from the trust domain %s to the primary datacenter's, %s", was.Config.TrustDomain(), is.Config.TrustDomain()), fields...)
	case before.ID != is.Active().ID:
		m.log.Info("the mesh has a new root certificate", fields...)
	case before.SigningKeyID != is.Active().SigningKeyID:
		m.log.Info("renewed the mesh intermediate certificate", fields...)
	}
}

// logWaiting logs why a root is not yet active, once per reason.
func (m *caManager) logWaiting(root, line string, fields ...zap.Field) {
	if line != m.waiting {
		m.waiting = line
		m.log.Info(line, append(fields, logfield.Root(root))...)
	}
}
