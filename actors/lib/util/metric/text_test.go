package metric

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-metrics"
)

// TestSafeText: what clients write is one part of a name, or the value of one label, in all formats.
func TestSafeText(t *testing.T) {
	for _, tt := range []struct{ text, name, label string }{
		{"", "", ""},
		{"web-1.2_x/y", "web-1.2_x/y", "web-1.2_x/y"},
		{"a\nbilling.refunds:1|c", "a_billing.refunds_1_c", "a_billing.refunds_1_c"},
		{"a,b;c@d#e", "a_b_c_d_e", "a_b_c_d_e"},
		{"traefik.enable=true", "traefik.enable_true", "traefik.enable=true"},
		{"two words", "two_words", "two words"},
		{"caf\u00e9", "caf_", "caf\u00e9"},
		{"a\xffb", "a_b", "a_b"},
		{"a\u202eb\x7f\x00", "a_b__", "a_b__"},
		{strings.Repeat("a", 9*maxText), strings.Repeat("a", maxText), strings.Repeat("a", maxText)},
		{strings.Repeat("a", maxText-1) + "\u00e9", strings.Repeat("a", maxText-1) + "_", strings.Repeat("a", maxText-1) + "_"},
	} {
		if name, label := safeText(tt.text, inName), safeText(tt.text, inLabel); name != tt.name || label != tt.label {
			t.Errorf("%q is %q in a name, %q in a label, want %q and %q", tt.text, name, label, tt.name, tt.label)
		}
	}
}

// TestBounded: clients ask for ever more services, and send ever more events.
func TestBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := metrics.NewInmemSink(24*time.Hour, 24*time.Hour)
		sink := newBounded(store, time.Hour)
		asked := []string{"consul", "catalog", "service", "query"}
		ask := func(service string) {
			sink.IncrCounterWithLabels(asked, 1, []metrics.Label{{Name: "service", Value: service}})
		}
		counted := func(name string) int {
			if c, ok := store.Data()[0].Counters[name]; ok {
				return c.Count
			}
			return 0
		}
		for i := range maxSeries + 10 {
			ask(fmt.Sprint("s", i))
			sink.IncrCounter([]string{"consul", "serf", "events", fmt.Sprint("e", i)}, 1)
		}
		ask("s0")
		sink.IncrCounterWithLabels([]string{"consul", "another"}, 1, []metrics.Label{{Name: "service", Value: "new"}})
		for name, want := range map[string]int{
			"consul.catalog.service.query;service=s0":                       2,
			"consul.catalog.service.query;service=other":                    10,
			"consul.serf.events.other":                                      10,
			"consul.another;service=new":                                    1,
			fmt.Sprint("consul.catalog.service.query;service=s", maxSeries): 0,
		} {
			if got := counted(name); got != want {
				t.Errorf("%s counts %d, want %d", name, got, want)
			}
		}
		time.Sleep(time.Hour)
		if ask("late"); counted("consul.catalog.service.query;service=late") != 1 {
			t.Error("a service that is asked for later is not counted")
		}
	})
}

// TestBoundedKeepsArguments: the libraries go on using what they have passed.
func TestBoundedKeepsArguments(t *testing.T) {
	key, labels := []string{"a b", "c d"}, []metrics.Label{{Name: "x", Value: "1,2"}, {Name: "y", Value: "3,4"}}
	store := metrics.NewInmemSink(time.Hour, time.Hour)
	newBounded(store, time.Hour).SetGaugeWithLabels(key, 1, labels)
	if _, ok := store.Data()[0].Gauges["a_b.c_d;x=1_2;y=3_4"]; !ok || key[0] != "a b" || key[1] != "c d" || labels[0].Value != "1,2" || labels[1].Value != "3,4" {
		t.Errorf("%q, %v; the sink has %v", key, labels, store.Data()[0].Gauges)
	}
}
