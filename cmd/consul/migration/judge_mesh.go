package migration

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/messages/wire"
)

// nativeKind is how /v1/operator/usage calls services that speak for themselves, without a proxy.
const nativeKind = "connect-native"

// judgeMesh judges the services of the mesh by their kinds.
func judgeMesh(c *cluster, answer api.Usage) {
	usage := answer.Usage[c.datacenter]
	var proxies []string
	for _, kind := range sorted(usage.ConnectServiceInstances) {
		switch n := usage.ConnectServiceInstances[kind]; {
		case n == 0:
		case kind == nativeKind:
			c.certificates = true
			c.add(Fine, plural.Count(n, kind+" service"), "certificates and intentions as before", "")
		default:
			proxies = append(proxies, fmt.Sprintf("%d %s", n, kind))
		}
	}
	if len(proxies) == 0 {
		c.add(Fine, "service mesh", "there are no proxies and no gateways", "")
		return
	}
	c.certificates = true
	advice := "upgrade older Envoys when you migrate their agent; in Kubernetes, update the consul-dataplane image"
	if !c.allCurrent() {
		advice += ". With ACLs, an older Envoy may not start from `consul connect envoy -bootstrap` without -envoy-version, so update any image that Nomad pins"
	}
	c.add(Differs, "service mesh: "+strings.Join(proxies, ", "), "actor-consul configures them as before, if they run Envoy "+oldestEnvoy()+" or later", advice)
}

// oldestEnvoy returns the oldest version of Envoy that this program configures, such as 1.36.
func oldestEnvoy() string {
	oldest := mesh.EnvoyVersions[len(mesh.EnvoyVersions)-1]
	return oldest[:strings.LastIndexByte(oldest, '.')]
}

var missingVaultLogins = []string{"aws", "azure", "gcp", "alicloud", "oci", "kerberos"}

// checkVaultLogin needs operator:write, so only a rehearsal runs it.
func checkVaultLogin(ctx context.Context, c *cluster) error {
	if !c.vault {
		return nil
	}
	ca, _, err := c.agent.Connect().CAGetConfig((&api.QueryOptions{}).WithContext(ctx))
	if err != nil {
		return err
	}
	login, _ := connectca.Setting(connectca.Setting(ca.Config, "AuthMethod"), "Type").(string)
	if slices.Contains(missingVaultLogins, login) {
		c.add(Blocks, "Vault auth method "+login, "not supported: mesh certificates would not be renewed", "switch to another auth method or to a Token")
	}
	return nil
}

// judgeAuthority judges who signs the certificates of services and client agents.
func judgeAuthority(c *cluster, answer struct{ Roots []wire.CARoot }) {
	at := slices.IndexFunc(answer.Roots, func(r wire.CARoot) bool { return r.Active })
	if at < 0 || !c.certificates {
		return
	}
	const subject = "mesh certificates"
	root := answer.Roots[at]
	provider, _, _ := strings.Cut(root.Name, " CA ")
	switch {
	case strings.EqualFold(provider, connectca.Vault):
		c.vault = true
		c.add(Differs, subject+": signed by Vault", "Vault signs as before, with the same paths and policies. These auth methods are missing: "+strings.Join(missingVaultLogins, ", "),
			"if `consul connect ca get-config` shows one of them, first switch to another auth method or to a Token")
	case !strings.EqualFold(provider, connectca.Provider):
		c.add(Blocks, subject+": signed by "+provider, "only the built-in CA and Vault are supported: certificates would not be renewed",
			fmt.Sprintf("switch Consul to one of them with `consul connect ca set-config` and Provider = %q; the old root stays trusted", connectca.Provider))
	case c.several && c.primary != c.datacenter:
		c.add(Fine, subject+" of a secondary datacenter", "they are signed as before, under the root of the primary datacenter "+c.primary, "")
	case c.several:
		c.add(Fine, subject+" of several datacenters", "the root is kept and signs as before, including for Consul servers in other datacenters", "")
	default:
		c.add(Fine, subject, "the root is kept and signs as before", "")
	}
	judgeRetiredKeys(c)
}

// askConfigEntries asks for the config entries of each kind.
func askConfigEntries(ctx context.Context, c *cluster) error {
	const advice = "do not change them until the last server has been replaced"
	kinds, byKind := configentry.ReadableKinds, map[string][]json.RawMessage{}
	for _, kind := range kinds {
		var entries []json.RawMessage
		_, err := c.agent.Raw().Query("/v1/config/"+kind, &entries, (&api.QueryOptions{}).WithContext(ctx))
		if wire.Matches(err, wire.ErrUnknownKind) {
			continue // of a later version
		}
		if err != nil {
			return err
		}
		byKind[kind] = entries
	}
	affected := reportEnforced(c, byKind)
	affected[api.ServiceIntentions] = c.intentionsDiffer
	for _, kind := range kinds {
		subject := fmt.Sprintf("config entries: %d %s", len(byKind[kind]), kind)
		switch {
		case len(byKind[kind]) == 0:
		case kind == api.SamenessGroup:
			c.addBroken(subject, "are kept, so that you can roll back, but have no effect", advice)
		case reportIgnored(c, kind, byKind[kind]), affected[kind]:
		default:
			c.add(Fine, subject, "in effect as before", advice)
		}
	}
	return reportPortChains(ctx, c, byKind)
}

func judgePeerings(c *cluster, peerings []*api.Peering) {
	if len(peerings) == 0 {
		c.add(Fine, "peerings", "there are none", "")
		return
	}
	var names []string
	for _, p := range peerings {
		names = append(names, p.Name)
	}
	c.add(Fine, "peerings: "+some(names), "stay connected, and imported services stay while the leader changes",
		"replace the servers before the client agents: proxies on actor-consul client agents learn about peers only from actor-consul servers")
}
