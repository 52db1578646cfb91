package mesh

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// exitAuthority is the exit status of `connect ca status` if the authority of a datacenter is not in order.
const exitAuthority = 2

// caStatusCommand shows whether the datacenters share one certificate authority, and when its certificates end.
type caStatusCommand struct{ cli.HTTPCommand }

func newCAStatusCommand(ui cli.UI) cli.Command {
	c := &caStatusCommand{cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "connect ca status",
		Summary: "Show each datacenter's CA and when its certificates expire",
		About: `
Shows each datacenter's root certificate and the certificate that signs its
service certificates. The exit status is 2 if a datacenter does not respond,
has a different root than the primary datacenter, or has a certificate that is
overdue for renewal.

With operator:read, each leader also checks that its provider works, for
example that Vault accepts its token. A failure also gives exit status 2.`,
		Example: `
$ consul connect ca status
Datacenter     Root         Provider  Root expires  Signer expires  State
dc1 (primary)  4f:1a:9c:02  Consul    2036-03-02    2036-03-02      ok
dc2            4f:1a:9c:02  Consul    2036-03-02    2027-03-05      ok`,
	})}
	c.FormatFlag()
	return c
}

// datacenterRoots is the answer of one datacenter.
type datacenterRoots struct {
	name string
	wire.IndexedCARoots
	err   error
	check caCheck
}

// Run implements cli.Command.
func (c *caStatusCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	self, err := cli.ReadAgentConfig(agent)
	if err != nil {
		return c.RequestFailed("querying the agent", err)
	}
	names, err := agent.Catalog().Datacenters()
	if err != nil {
		return c.RequestFailed("listing the datacenters", err)
	}
	primary := self.PrimaryDatacenter
	slices.Sort(names)
	names = slices.Insert(slices.DeleteFunc(names, func(name string) bool { return name == primary }), 0, primary)
	all := make([]datacenterRoots, len(names))
	var asking sync.WaitGroup
	for i, name := range names {
		asking.Go(func() {
			options := c.Query()
			options.Datacenter, options.AllowStale, all[i].name = name, true, name
			_, all[i].err = agent.Raw().Query("/v1/connect/ca/roots", &all[i].IndexedCARoots, options)
			if all[i].err == nil {
				all[i].check = checkCA(agent, options)
			}
		})
	}
	asking.Wait()
	summaries := summarizeCAs(all, time.Now())
	c.Show(summaries, authorityTable(summaries))
	if slices.ContainsFunc(summaries, func(s caSummary) bool { return !s.OK }) {
		return exitAuthority
	}
	return 0
}

// caSummary describes one datacenter's CA. Without a root certificate, the optional fields are unset.
type caSummary struct {
	Datacenter, State          string
	Primary, OK                bool
	ActiveRootID, Provider     string    `json:",omitzero"`
	RootExpires, SignerExpires time.Time `json:",omitzero"`
}

// summarizeCAs evaluates each datacenter's response. The first one is the primary's.
func summarizeCAs(all []datacenterRoots, now time.Time) (summaries []caSummary) {
	for i, dc := range all {
		s := caSummary{Datacenter: dc.name, Primary: i == 0, State: "has no root certificate"}
		if at := slices.IndexFunc(dc.Roots, func(r *wire.CARoot) bool { return r.Active }); at >= 0 {
			root := dc.Roots[at]
			from, until := signerValidity(root)
			s.Provider, _, _ = strings.Cut(root.Name, " CA ")
			s.ActiveRootID, s.RootExpires, s.SignerExpires = root.ID, root.NotAfter.UTC(), until.UTC()
			if state := authorityState(&dc, &all[0], root.NotAfter.Sub(now), until.Sub(now), until.Sub(from)); state == "ok" {
				s.State, s.OK = dc.check.state()
			} else {
				s.State = state
			}
		} else if dc.err != nil {
			s.State = dc.err.Error()
		}
		summaries = append(summaries, s)
	}
	return summaries
}

// authorityTable has a row for each datacenter.
func authorityTable(summaries []caSummary) string {
	rows := [][]string{{"Datacenter", "Root", "Provider", "Root expires", "Signer expires", "State"}}
	for _, s := range summaries {
		row := []string{cli.Printable(s.Datacenter), "-", "-", "-", "-", cli.Printable(s.State)}
		if s.Primary {
			row[0] += " (primary)"
		}
		if id := s.ActiveRootID; id != "" {
			copy(row[1:], []string{cli.Printable(id[:min(len(id), 11)]), cli.Printable(s.Provider), s.RootExpires.Format(time.DateOnly), s.SignerExpires.Format(time.DateOnly)})
		}
		rows = append(rows, row)
	}
	return cli.Align(rows)
}

// signerValidity returns the validity of the certificate that signs those of services: the root, or an intermediate one.
func signerValidity(root *wire.CARoot) (from, until time.Time) {
	for _, text := range append([]string{root.RootCert}, root.IntermediateCerts...) {
		block, _ := pem.Decode([]byte(text))
		if block == nil {
			continue
		}
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil && fmt.Sprintf("%x", cert.SubjectKeyId) == strings.ReplaceAll(root.SigningKeyID, ":", "") {
			return cert.NotBefore, cert.NotAfter
		}
	}
	return root.NotBefore, root.NotAfter
}

// authorityState says what is wrong with the authority of a datacenter, or "ok".
func authorityState(dc, primary *datacenterRoots, rootLeft, signerLeft, signerLife time.Duration) string {
	switch {
	case signerLeft <= 0 || rootLeft <= 0:
		return "has expired: services get no certificates"
	case primary.err == nil && dc.TrustDomain != primary.TrustDomain:
		return "has its own CA, which the primary does not trust"
	case primary.err == nil && dc.ActiveRootID != primary.ActiveRootID:
		return "does not use the primary's root yet"
	case rootLeft < 30*24*time.Hour:
		return "the root expires soon: rotate it"
	case signerLeft != rootLeft && signerLeft < signerLife/3: // it is renewed at a half
		return "renewal is overdue: see the leader's log"
	}
	return "ok"
}
