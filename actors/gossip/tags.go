package gossip

import (
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/messages"
	msgpack "github.com/actor-consul/consul/messages/wire"
)

// Identity describes an agent to other members, in its tags.
type Identity struct {
	Datacenter string
	NodeID     string
	Build      string // the version, such as "1.19.2:"
	Version    string // this project's version; "": no tag

	// Clients only.
	ReconnectTimeout time.Duration // how long others try to reconnect after a failure; 0: no tag

	// Servers only.
	RPCPort   uint16 // 8300
	Bootstrap bool
	Expect    int    // bootstrap_expect; 0 or 1: no tag
	UseTLS    bool   // the RPC port accepts TLS
	ACLs      bool   // access control is on
	ACLAllows bool   // access control allows by default
	WANPort   uint16 // of the WAN pool; 0: no tag
	Primary   string // the primary datacenter; "" or Datacenter: no tag

	Intentions defaults.Policy // the default intention policy; unknown: no tag

	ReadReplica bool // never votes
}

// AwaitRestoreTag is the LAN tag of a server with await_restore.
const AwaitRestoreTag = "await_restore"

// ServerTags returns the tags of a server, with Consul's names. The versions are those
// of Consul's server protocol; this agent speaks version 2.
func ServerTags(id Identity) map[string]string {
	tags := map[string]string{
		"role":     "consul",
		"dc":       id.Datacenter,
		"id":       id.NodeID,
		"segment":  "",
		"vsn":      "2",
		"vsn_min":  "2",
		"vsn_max":  "3",
		"raft_vsn": "3",
		"build":    id.Build,
		"port":     strconv.Itoa(int(id.RPCPort)),
		"acls":     "0",
		"ft_fs":    "1", // federation states
		"ft_si":    "1", // intentions are config entries
	}
	tags[messages.OwnTag] = "1"
	if id.Bootstrap {
		tags["bootstrap"] = "1"
	}
	if id.Expect > 1 {
		tags["expect"] = strconv.Itoa(id.Expect)
	}
	if id.ReadReplica {
		tags["read_replica"], tags["nonvoter"] = "1", "1" // the second one is for Consul before 1.9
	}
	if id.ACLs {
		tags["acls"] = "1"
	}
	if id.ACLAllows {
		tags[defaults.AllowsTag] = "1"
	}
	if id.Intentions != defaults.Unknown {
		tags[defaults.IntentionsTag] = string(id.Intentions)
	}
	if id.UseTLS {
		tags["use_tls"] = "1"
	}
	if id.Primary != "" && id.Primary != id.Datacenter {
		tags[messages.PrimaryTag] = id.Primary
	}
	if id.WANPort != 0 {
		tags["wan_join_port"] = strconv.Itoa(int(id.WANPort))
	}
	return withVersion(tags, id.Version)
}

// ClientTags returns the tags of a client agent.
func ClientTags(id Identity) map[string]string {
	tags := map[string]string{
		"role":    "node",
		"dc":      id.Datacenter,
		"id":      id.NodeID,
		"segment": "",
		"vsn":     "2",
		"vsn_min": "2",
		"vsn_max": "3",
		"build":   id.Build,
	}
	if id.ReconnectTimeout > 0 {
		tags[reconnectTag] = id.ReconnectTimeout.String()
	}
	return withVersion(tags, id.Version)
}

// maxVersionTag limits the version, which is set at link time, so that it cannot use up the space for tags.
const maxVersionTag = 32

func withVersion(tags map[string]string, version string) map[string]string {
	if version != "" {
		tags[messages.VersionTag] = version[:min(len(version), maxVersionTag)]
	}
	return tags
}

// tagsMagic is the first byte of encoded tags. Without it, the data is the role alone,
// as in Serf's first protocol.
const tagsMagic = 255

var errTags = errors.New("the member's tags cannot be read")

// tagsHandle is shared because a handle caches type information, and a push/pull decodes the tags of every member.
var tagsHandle = &codec.MsgpackHandle{}

// decodeTags decodes tags that come from the network.
func decodeTags(meta []byte) (map[string]string, error) {
	if len(meta) > memberlist.MetaMaxSize {
		return nil, errTags
	}
	if len(meta) == 0 || meta[0] != tagsMagic {
		return map[string]string{"role": string(meta)}, nil
	}
	tags := map[string]string{}
	if msgpack.CheckMaps(meta[1:], &tags) != nil {
		return nil, errTags
	}
	if err := codec.NewDecoderBytes(meta[1:], tagsHandle).Decode(&tags); err != nil || tags == nil {
		return nil, errTags
	}
	return tags, nil
}

func tagsSize(tags map[string]string) int { return len(encode(tagsMagic, tags)) }

// checkTags returns an error if the encoded tags are too long for memberlist.
func checkTags(tags map[string]string) error {
	if size := tagsSize(tags); size > memberlist.MetaMaxSize {
		return fmt.Errorf("the tags total %d bytes, the limit is %d", size, memberlist.MetaMaxSize)
	}
	return nil
}

// lateTags reserves space for the required tags that a running agent may add.
var lateTags = &messages.SetTags{Set: map[string]string{
	messages.ClusterTag: "123456789abc", "grpc_port": "65535", "grpc_tls_port": "65535",
}}

// fitTags shortens the optional tags to the space that the others leave. The health tag goes last, because it affects traffic.
func fitTags(tags map[string]string) map[string]string {
	tags = maps.Clone(tags)
	shorten := func(name string, to func(tag string, limit int) string) {
		if excess := tagsSize(tags) - memberlist.MetaMaxSize; excess > 0 {
			tags[name] = to(tags[name], max(0, len(tags[name])-excess))
			if tags[name] == "" {
				delete(tags, name)
			}
		}
	}
	shorten(condition.Tag, condition.ShortenTag)
	shorten(messages.PrimaryTag, func(string, int) string { return "" })
	shorten(healthtag.Name, healthtag.Shorten)
	return tags
}

// changeTags applies msg to tags. It returns the result and whether it differs.
func changeTags(tags map[string]string, msg *messages.SetTags) (map[string]string, bool) {
	changed := maps.Clone(tags)
	maps.Copy(changed, msg.Set)
	for _, key := range msg.Delete {
		delete(changed, key)
	}
	return changed, !maps.Equal(tags, changed)
}
