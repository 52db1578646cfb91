package peering

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/quota"
	"github.com/actor-consul/consul/messages/wire"
)

// importers maps each resource type to the function that stores it.
var importers = map[string]func(s *session, ctx context.Context, id string, data []byte) error{
	wire.PeerServiceURL:   (*session).importService,
	wire.PeerListURL:      (*session).importList,
	wire.PeerBundleURL:    (*session).importBundle,
	wire.PeerAddressesURL: (*session).importAddresses,
}

const (
	// maxInstance is the size of the largest log entry for an imported instance, in bytes. It is well within raft's limit.
	maxInstance = 16 << 20
	// importCost estimates the memory to import a service, as a multiple of its size on the stream.
	importCost = 4
)

// errNoSpace is sent to the peer, which must not learn this cluster's quota.
var errNoSpace = errors.New("the importing cluster has reached its storage quota")

// importResource stores a resource and ACKs or NACKs it. If the Raft write fails, the stream is closed, because a peer never resends on the
// same stream.
func (s *session) importResource(ctx context.Context, r *wire.PeerResponse) error {
	var err error
	switch store, known := importers[r.ResourceURL]; {
	case r.Withheld != "":
		err = tooLarge{errors.New(r.Withheld)}
	case known && r.Operation == wire.PeerUpsert && r.Resource.TypeURL == r.ResourceURL:
		err = store(s, ctx, r.ResourceID, r.Resource.Value)
	default:
		err = rejected{fmt.Errorf("unsupported operation %d, or unknown resource type %.100q", r.Operation, r.ResourceURL)}
	}
	reply := &wire.PeerRequest{ResourceURL: r.ResourceURL, ResponseNonce: r.Nonce}
	switch key := (resourceKey{fmt.Sprintf("%.300s", r.ResourceURL), fmt.Sprintf("%.300s", r.ResourceID)}); {
	case err == nil:
		delete(s.rejected, key)
	case errors.As(err, new(rejected)), errors.As(err, new(untrusted)), errors.As(err, new(tooLarge)), errors.Is(err, errNoSpace):
		s.rejected.add(key, explainRejected(key.id, err))
		reply.Error = &wire.PeerError{Code: uint32(codes.InvalidArgument), Message: err.Error()}
	default:
		return status.Errorf(codes.FailedPrecondition, "failed to persist resource: %v", err)
	}
	s.report(event{received: true, problem: s.rejected.summary(), resolved: len(s.rejected) == 0})
	select {
	case s.replies <- reply:
	default:
	}
	return nil
}

func (s *session) importService(ctx context.Context, name string, data []byte) error {
	account, cost := s.Memory.Open(netip.Addr{}), importCost*int64(len(data))
	defer account.Close()
	account.Writes() // wait for memory, but do not fail: the peer would not send the service again
	_ = account.Take(ctx, cost)
	account.Keep(cost)

	var sent wire.PeerInstances
	err := wire.PeerInstancesFormat.Unmarshal(data, &sent)
	if err == nil {
		err = received(s.peering.Name, name, sent.Nodes)
	}
	if err != nil {
		return rejected{err}
	}
	_, stored := s.View().Imported(s.peering.Name).CheckServiceTagNodes(nil, name, nil)
	growth := storedSize(sent.Nodes...) - storedSize(stored...)
	if growth <= 0 {
		return s.replaceInstances(ctx, name, sent.Nodes)
	}
	release, err := s.Reserve(ctx, growth)
	if release != nil {
		defer release()
	}
	if errors.Is(err, quota.ErrExceeded) { // health changes and removals still apply
		s.lacking = min(cmp.Or(s.lacking, growth), growth)
		return cmp.Or(s.replaceInstances(ctx, name, withoutGrowth(stored, sent.Nodes)), errNoSpace)
	}
	if err != nil {
		return err
	}
	return s.replaceInstances(ctx, name, sent.Nodes)
}

// retryImports closes the stream once a service fits that the quota has rejected, because only a new stream makes the peer resend it.
func (s *session) retryImports(ctx context.Context) error {
	if s.lacking == 0 || len(s.rejected) == 0 {
		return nil
	}
	release, err := s.Reserve(ctx, s.lacking)
	if release != nil {
		release()
	}
	if err == nil {
		return status.Error(codes.Unavailable, "reconnecting to import the services that had exceeded the storage quota")
	}
	return nil
}

// replaceInstances replaces a service's imported instances. It registers the new ones first, so that clients never see an empty list.
func (s *session) replaceInstances(ctx context.Context, service string, instances wire.CheckServiceNodes) error {
	peer := s.peering.Name
	changed := registrations(s.View().Imported(peer), peer, service, instances)
	for _, r := range changed {
		if entry, _ := wire.Encode(wire.RegisterRequestType, r); len(entry) > maxInstance { // the write reports any other error
			return rejected{fmt.Errorf("instance %.100q is %d bytes long, the limit per instance is %d", r.Service.ID, len(entry), maxInstance)}
		}
	}
	if err := writeAll(ctx, s.worker, wire.RegisterRequestType, changed); err != nil {
		return err
	}
	return writeAll(ctx, s.worker, wire.DeregisterRequestType, deregistrations(s.View().Imported(peer), peer, service, instances))
}

func (s *session) importList(ctx context.Context, _ string, data []byte) error {
	var names wire.PeerTexts
	if err := wire.PeerTextsFormat.Unmarshal(data, &names); err != nil {
		return rejected{err}
	}
	for _, gone := range unexported(s.View().Imported(s.peering.Name).ServiceNames(), names.Texts) {
		if err := s.replaceInstances(ctx, gone, nil); err != nil {
			return err
		}
	}
	if err := s.removeEmptyNodes(ctx); err != nil {
		return err
	}
	var failed []string
	for key := range s.rejected {
		failed = append(failed, key.id)
	}
	for _, gone := range unexported(failed, names.Texts) {
		delete(s.rejected, resourceKey{wire.PeerServiceURL, gone})
	}
	s.report(event{imported: &names.Texts})
	return nil
}

// removeEmptyNodes runs once per stream. A node normally goes with its last instance, but a deregistration that is in flight during
// a restore applies to a different state.
func (s *session) removeEmptyNodes(ctx context.Context) error {
	if s.swept {
		return nil
	}
	s.swept = true
	var entries []*wire.DeregisterRequest
	_, nodes := s.View().Imported(s.peering.Name).NodeDump(nil)
	for _, n := range nodes {
		if len(n.Services) == 0 {
			entries = append(entries, &wire.DeregisterRequest{PeerName: s.peering.Name, Node: n.Node})
		}
	}
	return writeAll(ctx, s.worker, wire.DeregisterRequestType, entries)
}

func (s *session) importBundle(ctx context.Context, _ string, data []byte) error {
	bundle := new(wire.TrustBundle)
	if err := wire.TrustBundleMessage.Unmarshal(data, bundle); err != nil {
		return rejected{err}
	}
	bundle.PeerName, bundle.Partition, bundle.RaftIndex = s.peering.Name, "", wire.RaftIndex{}
	if err := s.checkBundle(bundle); err != nil {
		return err
	}
	p, err := s.current()
	if err != nil {
		return err
	}
	was, sameText := s.View().TrustBundle(p.Name), func(a, b string) bool { return strings.TrimSpace(a) == strings.TrimSpace(b) }
	if was != nil && was.TrustDomain == bundle.TrustDomain && slices.Equal(was.RootPEMs, bundle.RootPEMs) && slices.EqualFunc(p.PeerCAPems, bundle.RootPEMs, sameText) {
		return nil
	}
	return s.write(ctx, wire.PeeringTrustBundleWriteType, wire.TrustBundleWriteMessage.Entry(&struct{ PeeringTrustBundle *wire.TrustBundle }{bundle}))
}

// checkBundle rejects roots that proxies could not load, or that could sign for the services of this cluster or of another peer.
func (s *session) checkBundle(b *wire.TrustBundle) error {
	view := s.View()
	_, roots, config := view.CARoots(nil)
	_, stored := view.TrustBundles(nil)
	if err := connectca.CheckClaim(b, connectca.OwnDomains(roots, config), stored); err != nil {
		return untrusted{err}
	}
	if len(b.RootPEMs) == 0 || slices.ContainsFunc(b.RootPEMs, func(root string) bool { return !x509.NewCertPool().AppendCertsFromPEM([]byte(root)) }) {
		return rejected{errors.New("a CA root is missing or invalid")}
	}
	return nil
}

func (s *session) importAddresses(ctx context.Context, _ string, data []byte) error {
	var addresses wire.PeerTexts
	if err := wire.PeerTextsFormat.Unmarshal(data, &addresses); err != nil {
		return rejected{err}
	}
	p, err := s.current()
	if err != nil || s.dialed == nil || len(addresses.Texts) == 0 || slices.Equal(addresses.Texts, p.PeerServerAddresses) {
		return err
	}
	p.PeerServerAddresses = addresses.Texts
	return s.writePeering(ctx, p, nil)
}
