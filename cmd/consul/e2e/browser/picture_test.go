//go:build browser

package browser

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

var picture = flag.String("picture", "", "write the pictures of the README into this folder")

// maxPicture is how many bytes the picture may have.
const maxPicture = 60_000

// TestPicture takes the picture of the list of services.
func TestPicture(t *testing.T) {
	t.Parallel()
	a := start(t)
	fillShop(t, a)
	b := open(t, a)
	b.do(chromedp.EmulateViewport(1180, 590), prefer("light"))
	b.visit("dc1/services")
	b.shows("connection refused")
	b.picture("web-interface.png")
}

// picture checks that a picture of the page is small, and writes it with -picture.
func (b *tab) picture(name string) {
	t := b.t
	t.Helper()
	shot, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	if err != nil {
		t.Fatal(err)
	}
	small, err := reduce(shot)
	if err != nil {
		t.Fatal(err)
	}
	if len(small) > maxPicture {
		t.Errorf("the picture has %d bytes, at most %d are wanted", len(small), maxPicture)
	}
	if *picture != "" {
		if err := os.WriteFile(filepath.Join(*picture, name), small, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// fillShop registers the services of a shop. One is down, and some instances of others fail.
func fillShop(t *testing.T, a *agenttest.Agent) {
	t.Helper()
	for _, s := range []struct {
		name, tags     string
		count, failing int
		status, output string // of the instances that fail
	}{
		{"search", "v31 elastic", 6, 6, api.HealthCritical, "HTTP GET http://10.1.10.13:8080/health: 503 Service Unavailable Output: index is red"},
		{"payments", "v42 pci", 12, 4, api.HealthCritical, `Get "http://10.1.10.13:8080/health": dial tcp 10.1.10.13:8080: connect: connection refused`},
		{"mail", "v9", 4, 1, api.HealthCritical, "TTL expired"},
		{"postgres", "primary replica", 3, 1, api.HealthWarning, "replication lag is 94 s, more than 60 s"},
		{name: "api", tags: "v118 public", count: 16}, {name: "cart", tags: "v56", count: 8}, {name: "catalog", tags: "v77", count: 10},
		{name: "checkout", tags: "v42", count: 8}, {name: "grafana", tags: "internal", count: 1}, {name: "identity", tags: "v12", count: 6},
		{name: "rabbitmq", tags: "quorum", count: 3}, {name: "redis", tags: "primary replica", count: 2}, {name: "web", tags: "v205 public", count: 20},
	} {
		var ops api.TxnOps
		for i := range s.count {
			node := api.Node{Node: fmt.Sprintf("app-%02d", i+1), Address: fmt.Sprintf("10.1.10.%d", 11+i), Meta: map[string]string{"zone": "eu-" + string("abc"[i%3])}}
			id := fmt.Sprintf("%s-%d", s.name, i+1)
			check := api.HealthCheck{Node: node.Node, CheckID: id, Name: "HTTP", Status: api.HealthPassing, ServiceID: id}
			if i%3*s.count/3+i/3 < s.failing { // zone by zone
				check.Status, check.Output = s.status, s.output
			}
			ops = append(ops,
				&api.TxnOp{Node: &api.NodeTxnOp{Verb: api.NodeSet, Node: node}},
				&api.TxnOp{Service: &api.ServiceTxnOp{Verb: api.ServiceSet, Node: node.Node, Service: api.AgentService{ID: id, Service: s.name, Port: 8080, Tags: strings.Fields(s.tags), Meta: map[string]string{"version": fmt.Sprint("2.", i/10)}}}},
				&api.TxnOp{Check: &api.CheckTxnOp{Verb: api.CheckSet, Check: check}})
		}
		if ok, answer, _, err := a.Client().Txn().Txn(ops, nil); !ok {
			t.Fatal(answer, err)
		}
	}
}

// reduce makes a PNG smaller: it keeps the 256 colours that are most frequent.
func reduce(shot []byte) ([]byte, error) {
	full, err := png.Decode(bytes.NewReader(shot))
	if err != nil {
		return nil, err
	}
	box, counts := full.Bounds(), map[color.Color]int{}
	for y := box.Min.Y; y < box.Max.Y; y++ {
		for x := box.Min.X; x < box.Max.X; x++ {
			counts[full.At(x, y)]++
		}
	}
	colours := slices.SortedFunc(maps.Keys(counts), func(a, b color.Color) int { return cmp.Compare(counts[b], counts[a]) })
	small := image.NewPaletted(box, colours[:min(256, len(colours))])
	draw.Draw(small, box, full, box.Min, draw.Src)
	var out bytes.Buffer
	err = (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&out, small)
	return out.Bytes(), err
}
