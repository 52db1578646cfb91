package discoverychain

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
)

// Overrides holds a proxy's settings for one of its upstreams. A zero value changes nothing.
type Overrides struct {
	Protocol       string
	ConnectTimeout time.Duration
	MeshGateway    api.MeshGatewayMode
}

// withoutRoutes reports whether a protocol override disables L7 routing. It is called only if the chain has a router or splitter.
func (c *compiler) withoutRoutes() bool {
	if c.Overrides.Protocol == "" || IsHTTP(strings.ToLower(c.Request.Protocol)) {
		return false
	}
	c.applied.Protocol = c.Overrides.Protocol
	return true
}

func (c *compiler) timeout(configured time.Duration) time.Duration {
	configured = cmp.Or(max(configured, 0), DefaultConnectTimeout)
	if c.ConnectTimeout <= 0 || c.ConnectTimeout == configured {
		return configured
	}
	c.applied.ConnectTimeout = c.ConnectTimeout
	return c.ConnectTimeout
}

func (c *compiler) gateway(configured api.MeshGatewayMode) api.MeshGatewayMode {
	if c.MeshGateway == "" || c.MeshGateway == configured {
		return configured
	}
	c.applied.MeshGateway = c.MeshGateway
	return c.MeshGateway
}

// hash returns the hash of the overrides that changed a chain. It prefixes cluster names, so it must equal the hash that Consul
// servers compute.
func (o Overrides) hash() string {
	gateway := hashText("MeshGatewayConfig") ^ hashPair(hashText("Mode"), hashText(string(o.MeshGateway)))
	all := hashText("") ^
		hashPair(hashText("OverrideMeshGateway"), gateway) ^
		hashPair(hashText("OverrideProtocol"), hashText(o.Protocol)) ^
		hashPair(hashText("OverrideConnectTimeout"), hashNumbers(uint64(o.ConnectTimeout))) //nolint:gosec // the bytes count
	digits := strconv.FormatUint(all, 16)
	return digits[:min(len(digits), 8)]
}

func hashText(s string) uint64 {
	h := fnv.New64()
	_, _ = h.Write([]byte(s))
	return h.Sum64()
}

func hashPair(a, b uint64) uint64 { return hashNumbers(a, b) }

func hashNumbers(numbers ...uint64) uint64 {
	var bytes []byte
	for _, n := range numbers {
		bytes = binary.LittleEndian.AppendUint64(bytes, n)
	}
	h := fnv.New64()
	_, _ = h.Write(bytes)
	return h.Sum64()
}
