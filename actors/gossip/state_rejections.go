package gossip

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// maxRejections limits the reported addresses, because any machine that reaches the gossip port can cause a rejection.
	maxRejections = 8
	// rejectionMargin is how much longer than the retry interval a rejection is reported.
	rejectionMargin = 15 * time.Second
	// keyFetchTime is how long an agent of a secure cluster may use an old gossip key. By then it has fetched the current key, or has
	// learned of its removal and stopped.
	keyFetchTime = 10 * time.Second
)

// rejection is another agent's failed attempt to gossip with this one. Only TCP counts, because a UDP source can be forged.
type rejection struct {
	from    netip.Addr
	cause   statusrpc.Cause
	detail  string
	expires time.Time

	firstExpires time.Time // of the first attempt in this series
}

// rejectionIn parses a log line, which is memberlist's only report of a rejected stream.
func rejectionIn(line string) (r rejection, ok bool) {
	about, ok := topicOf(line)
	switch {
	case !ok:
		return r, false
	case strings.Contains(about.refuse, foreignText):
		return rejection{from: about.addr, cause: condition.ForeignCluster, detail: strings.TrimSpace(about.refuse)}, true
	case about.refuse != "":
		reason, _, _ := strings.Cut(about.refuse, "; ")
		return rejection{from: cmp.Or(claimantIn(reason), about.addr), cause: condition.JoinRejected, detail: strings.TrimSpace(reason)}, true
	default:
		return rejection{from: about.addr, cause: condition.GossipKeyMismatch, detail: "it uses a key that is not in the keyring"},
			strings.HasPrefix(line, "[ERR] memberlist: failed to receive: no installed keys could decrypt")
	}
}

// claimantPattern matches the end of a conflict that joinRules.check has described.
var claimantPattern = lazyregexp.New(` and claimed by agent .*, (\S+)\)$`)

// claimantIn returns the address of the agent that has lost a conflict, if any. The sender may only have relayed its claim.
func claimantIn(reason string) netip.Addr {
	match := claimantPattern().FindStringSubmatch(reason)
	if match == nil {
		return netip.Addr{}
	}
	at, _ := netip.ParseAddrPort(match[1]) // zero after an error
	return at.Addr()
}

// plainHead begins every unencrypted stream of an agent: compressMsg, and a msgpack map with the key "Algo".
const plainHead = "\x09\x82\xa4Algo"

// encryptionMismatch inspects a stream's first bytes, and describes the sender if only one side encrypts. Memberlist's own error for
// that does not tell an agent from a port scanner.
func encryptionMismatch(head []byte, keyed, plaintext bool) string {
	switch {
	case !plaintext && bytes.HasPrefix(head, []byte(plainHead)):
		return "it does not encrypt its gossip"
	case !keyed && len(head) > encryptHeaderLen && head[0] == encryptMsg && binary.BigEndian.Uint32(head[1:]) < maxStreamBytes &&
		head[encryptHeaderLen] == unpaddedVersion:
		return "it has a key, but the cluster has none; remove its encrypt setting"
	default:
		return ""
	}
}

// rejections holds the latest rejection of each address.
type rejections map[netip.Addr]rejection

func (all rejections) add(r rejection, expires time.Time) {
	previous, known := all[r.from]
	r.firstExpires = expires
	if previous.cause == r.cause {
		r = previous // the detail stays the same
	}
	if r.expires = expires; known || len(all) < maxRejections {
		all[r.from] = r
	}
}

// conditions removes the expired rejections, and returns the others. With managed keys, only a repeated key mismatch counts.
func (all rejections) conditions(now time.Time, managedKeys bool) (list []statusrpc.Condition) {
	maps.DeleteFunc(all, func(_ netip.Addr, r rejection) bool { return now.After(r.expires) })
	for _, r := range all {
		if managedKeys && r.cause == condition.GossipKeyMismatch && r.expires.Sub(r.firstExpires) < keyFetchTime {
			continue
		}
		list = append(list, statusrpc.Condition{Cause: r.cause, Peer: r.from.String(), Detail: r.detail})
	}
	slices.SortFunc(list, condition.Compare)
	return list
}
