package endpoint

import (
	"crypto/subtle"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// The peering writes. Establishing a peering needs the network, so the peering actor does that.
var (
	// PeeringGenerateToken returns a token that another cluster uses to dial this one. It invalidates any earlier token for the peer.
	PeeringGenerateToken = Change[wire.PeeringRequest, wire.ProtoEntry, string]{"Peering.GenerateToken", AnyDC, wire.PeeringWriteType, prepareToken, resultErr[string]}
	// PeeringExchangeSecret redeems a peering token and returns the dialer's stream secret. The token's establishment secret is the
	// only credential that it needs.
	PeeringExchangeSecret = Change[wire.PeeringSecretRequest, wire.ProtoEntry, string]{"Peering.ExchangeSecret", AnyDC, wire.PeeringSecretsWriteType, prepareExchange, resultErr[string]}
	// PeeringDelete marks a peering for deletion. The leader then notifies the peer and removes the imported data.
	PeeringDelete = Change[wire.PeeringRequest, wire.ProtoEntry, struct{}]{"Peering.Delete", AnyDC, wire.PeeringWriteType, preparePeeringDelete, resultErr[struct{}]}
)

// Errors that other packages match. They begin with Consul's messages.
var (
	ErrPeeringDisabled = errors.New("peering must be enabled to use this endpoint: set peering.enabled on the servers")
	ErrPeeringSecret   = wire.NewError("invalid peering establishment secret")
	ErrTokenUsed       = wire.NewError("a new peering token must be generated")
)

var peerName = lazyregexp.New(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// checkPeering validates what generating a token and establishing a peering have in common.
func checkPeering(env *Env, args *wire.PeeringRequest) error {
	if err := env.may(acl.PeeringWrite); err != nil {
		return err
	}
	if env.NoPeering {
		return ErrPeeringDisabled
	}
	if !peerName().MatchString(args.PeerName) {
		return fmt.Errorf("%.100s is not a valid peer name: a valid peering name must consist of lower case alphanumeric characters or '-', "+
			"and must start and end with an alphanumeric character", args.PeerName)
	}
	if err := wire.ValidateNodeMeta(args.Meta, false); err != nil {
		return fmt.Errorf("meta tags failed validation: %w", err)
	}
	return nil
}

// ownServerIdentity returns the server name that peers use for this cluster's servers, and the CA roots that they must trust.
func ownServerIdentity(env *Env) (serverName string, roots []string, err error) {
	_, all, config := env.View.CARoots(env.Watch)
	if config == nil || len(all) == 0 {
		return "", nil, errors.New("connect.enabled must be set to true in the server's configuration for peering, and the CA must have finished initializing")
	}
	for _, r := range all {
		roots = append(roots, strings.TrimSuffix(r.RootCert, "\n")+"\n")
	}
	return identity.PeeringSNI(env.Datacenter, config.TrustDomain()), roots, nil
}

func prepareToken(env *Env, args *wire.PeeringRequest, reply *string) (_ *wire.ProtoEntry, err error) {
	if err := checkPeering(env, args); err != nil {
		return nil, err
	}
	token, err := newPeeringToken(env, args.ServerExternalAddresses)
	if err != nil {
		return nil, err
	}
	p := env.View.PeeringNamed(args.PeerName)
	switch {
	case p == nil:
		p = &wire.Peering{Name: args.PeerName, Meta: args.Meta}
		if p.ID, err = env.newID(); err != nil {
			return nil, err
		}
	case p.Dials():
		return nil, fmt.Errorf("cannot create peering with name: %q; there is already an established peering", p.Name)
	case p.State == wire.PeeringTerminated:
		p.State = wire.PeeringPending
	}
	if p.State == wire.PeeringDeleting {
		return nil, errBeingDeleted(p)
	}
	token.PeerID = p.ID
	text, err := json.Marshal(token)
	*reply = base64.StdEncoding.EncodeToString(text)
	secrets := &wire.SecretsWrite{PeerID: p.ID, GenerateToken: &wire.SecretsStep{EstablishmentSecret: token.EstablishmentSecret}}
	return wire.PeeringWriteMessage.Entry(&wire.PeeringWrite{Peering: p, SecretsRequest: secrets}), err
}

func errBeingDeleted(p *wire.Peering) error {
	return fmt.Errorf("the peering %q is marked for deletion: try again when `consul peering list` no longer shows it", p.Name)
}

// newPeeringToken returns a token without the ID of the peering.
func newPeeringToken(env *Env, external []string) (_ *wire.PeeringToken, err error) {
	token := &wire.PeeringToken{ManualServerAddresses: external, Remote: wire.PeerRemote{Datacenter: env.Datacenter}}
	if err := checkPeerAddresses(external); err != nil {
		return nil, err
	}
	if token.ServerName, token.CA, err = ownServerIdentity(env); err != nil {
		return nil, err
	}
	switch _, token.ServerAddresses = env.View.AddressesForPeers(env.Watch); {
	case len(token.ServerAddresses)+len(external) > 0:
	case env.View.PeersThroughGateways(env.Watch):
		return nil, errors.New("servers are configured to PeerThroughMeshGateways, but no mesh gateway instances are registered")
	default:
		return nil, errors.New("TLS for gRPC must be enabled when generating peering tokens: set ports.grpc_tls on the servers")
	}
	token.EstablishmentSecret, err = env.newID()
	return token, err
}

func checkPeerAddresses(all []string) error {
	for _, address := range all {
		colon := strings.LastIndexByte(address, ':')
		if port, err := strconv.ParseUint(address[colon+1:], 10, 16); colon < 1 || err != nil || port == 0 {
			return fmt.Errorf("%.300s is not a valid peering server address: want HOST:PORT", address)
		}
	}
	return nil
}

// SameSecret reports whether a peer has presented a secret, which must not be empty.
func SameSecret(stored, presented string) bool {
	return stored != "" && subtle.ConstantTimeCompare([]byte(stored), []byte(presented)) == 1
}

func prepareExchange(env *Env, args *wire.PeeringSecretRequest, reply *string) (_ *wire.ProtoEntry, err error) {
	if err := env.may(acl.Anyone); err != nil {
		return nil, err
	}
	if env.NoPeering {
		return nil, ErrPeeringDisabled
	}
	if !SameSecret(env.View.PeeringSecrets(args.PeerID).EstablishmentSecret, args.EstablishmentSecret) {
		return nil, ErrPeeringSecret
	}
	*reply, err = env.newID()
	step := &wire.SecretsStep{EstablishmentSecret: args.EstablishmentSecret, PendingStreamSecret: *reply}
	return wire.PeeringSecretsMessage.Entry(&wire.SecretsWrite{PeerID: args.PeerID, ExchangeSecret: step}), err
}

func preparePeeringDelete(env *Env, args *wire.PeeringRequest, _ *struct{}) (*wire.ProtoEntry, error) {
	if err := env.may(acl.PeeringWrite); err != nil {
		return nil, err
	}
	p := env.View.PeeringNamed(args.PeerName)
	switch {
	case p == nil || p.State == wire.PeeringDeleting:
		return nil, nil
	case env.NoPeering:
		return nil, ErrPeeringDisabled
	}
	return PeeringDeletion(p, wire.TimestampOf(env.Now)), nil
}

// PeeringDeletion returns the log entry that marks a peering for deletion.
func PeeringDeletion(p *wire.Peering, now *wire.Timestamp) *wire.ProtoEntry {
	return wire.PeeringWriteMessage.Entry(&wire.PeeringWrite{Peering: &wire.Peering{
		ID: p.ID, Name: p.Name, State: wire.PeeringDeleting, DeletedAt: now, PeerServerAddresses: p.PeerServerAddresses, ManualServerAddresses: p.ManualServerAddresses,
	}})
}

// PeeringToEstablish validates a request to establish a peering. It returns the peering to store, and the token's secret.
func PeeringToEstablish(env *Env, args *wire.PeeringRequest) (p *wire.Peering, secret string, err error) {
	if err := checkPeering(env, args); err != nil {
		return nil, "", err
	}
	token, err := readPeeringToken(args.PeeringToken)
	if err != nil {
		return nil, "", err
	}
	own, _, err := ownServerIdentity(env)
	if err != nil {
		return nil, "", err
	}
	if own == token.ServerName {
		return nil, "", fmt.Errorf("cannot create a peering within the same cluster %q. "+
			"Refer to the `exported-services` documentation if you want to export between partitions without peering", own)
	}
	if err := checkTokenClaim(env, args.PeerName, token); err != nil {
		return nil, "", fmt.Errorf("cannot establish the peering %q: %w", args.PeerName, err)
	}
	p = &wire.Peering{
		Name: args.PeerName, Meta: args.Meta, Remote: &token.Remote, PeerID: token.PeerID, PeerCAPems: token.CA,
		PeerServerName: token.ServerName, PeerServerAddresses: token.ServerAddresses, ManualServerAddresses: token.ManualServerAddresses,
	}
	switch existing := env.View.PeeringNamed(args.PeerName); {
	case existing == nil:
		p.ID, err = env.newID()
	case existing.State == wire.PeeringDeleting:
		err = errBeingDeleted(existing)
	case env.View.Isolation(env.Watch).BlocksPeering(existing):
		err = fmt.Errorf("cannot establish the peering %q again: %w", existing.Name, ErrIsolated)
	case existing.Dials():
		p.ID = existing.ID
	default:
		err = fmt.Errorf("cannot create peering with name: %q; there is an existing peering expecting to be dialed", existing.Name)
	}
	return p, token.EstablishmentSecret, err
}

// checkTokenClaim checks the server name in a peering token. Mesh gateways route by that name, and it contains the peer's trust domain.
func checkTokenClaim(env *Env, peer string, token *wire.PeeringToken) error {
	_, roots, config := env.View.CARoots(env.Watch)
	own := connectca.OwnDomains(roots, config)
	datacenter, claimed, named := identity.ParsePeeringSNI(token.ServerName)
	for _, domain := range own {
		// Clusters that share a cluster ID, as the test servers of Consul's SDK do, may peer. The stream rejects the trust bundle.
		if datacenter != "" && claimed == domain && connectca.IsHostName(token.ServerName) && !strings.Contains(datacenter, ".") && !strings.EqualFold(datacenter, env.Datacenter) {
			return nil
		}
		if strings.HasSuffix(strings.ToLower(token.ServerName), "."+strings.ToLower(domain)) {
			return fmt.Errorf("the trust domain %q belongs to this cluster", domain)
		}
	}
	if !connectca.IsHostName(token.ServerName) || !strings.HasPrefix(token.ServerName, "server.") {
		return fmt.Errorf("the peering token has the invalid server name %.100q", token.ServerName)
	}
	if !named {
		return nil // Consul 1.13; the stream checks the trust domain
	}
	_, stored := env.View.TrustBundles(env.Watch)
	return connectca.CheckClaim(&wire.TrustBundle{PeerName: peer, TrustDomain: claimed, RootPEMs: token.CA}, own, stored)
}

func readPeeringToken(text string) (*wire.PeeringToken, error) {
	token := new(wire.PeeringToken)
	data, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err == nil {
		err = json.Unmarshal(data, token)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("failed to decode token: %w", err)
	case len(token.ServerAddresses)+len(token.ManualServerAddresses) == 0:
		return nil, errors.New("peering token server addresses value is empty")
	case token.ServerName == "":
		return nil, errors.New("peering token server name value is empty")
	case token.PeerID == "":
		return nil, errors.New("peering token peer ID value is empty")
	case !x509.NewCertPool().AppendCertsFromPEM([]byte(strings.Join(token.CA, "\n"))):
		return nil, errors.New("peering token invalid CA: it has no certificate")
	}
	return token, errors.Join(checkPeerAddresses(token.ManualServerAddresses), checkPeerAddresses(token.ServerAddresses))
}
