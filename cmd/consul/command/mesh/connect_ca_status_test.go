package mesh

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/wire"
)

func TestAuthorityTable(t *testing.T) {
	now := time.Date(2030, 1, 2, 12, 0, 0, 0, time.UTC)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ca, err := connectca.First("a", "", nil, false, now)
	must(err)
	other, err := connectca.First("b", "", nil, false, now)
	must(err)
	_, csr, err := connectca.RequestForIntermediate(ca.Config)
	must(err)
	cert, err := connectca.SignIntermediate(csr, ca.Secret, ca.Config, now)
	must(err)
	below, err := connectca.WithIntermediate(ca.Active(), csr, cert, now)
	must(err)
	with := func(name, domain string, root *wire.CARoot) datacenterRoots {
		return datacenterRoots{name: name, IndexedCARoots: wire.IndexedCARoots{ActiveRootID: root.ID, TrustDomain: domain, Roots: []*wire.CARoot{root}}}
	}
	for _, tt := range []struct {
		second datacenterRoots
		months int
		want   string
	}{
		{with("dc2", "a", below), 7, "Consul 2039-12-31 2031-01-02 ok"},
		{with("dc2", "a", below), 9, "renewal is overdue"},
		{with("dc2", "a", below), 13, "has expired"},
		{with("dc2", "a", ca.Active()), 119, "the root expires soon"},
		{with("dc2", "a", other.Active()), 0, "does not use the primary's root"},
		{with("dc2", "b", other.Active()), 0, "has its own CA"},
		{datacenterRoots{name: "dc2", err: errors.New("no answer")}, 0, "dc2 - - - - no answer"},
	} {
		summaries := summarizeCAs([]datacenterRoots{with("dc1", "a", ca.Active()), tt.second}, now.AddDate(0, tt.months, 0))
		table, fine := authorityTable(summaries), summaries[0].OK && summaries[1].OK
		if row := strings.Join(strings.Fields(strings.Split(table, "\n")[2]), " "); !strings.Contains(row, tt.want) || fine != strings.HasSuffix(tt.want, " ok") {
			t.Errorf("fine = %t, want %q in\n%s", fine, tt.want, table)
		}
	}
}
