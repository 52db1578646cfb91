package catalog

import (
	"bytes"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// TestSnapshotsWithForeignTenants checks that an operator's restore merges no tenants, and that a server's own snapshot always opens.
func TestSnapshotsWithForeignTenants(t *testing.T) {
	type fields = map[string]any
	entry := func(namespace string) []any {
		return []any{wire.ConfigEntryRequestType, &wire.ConfigEntryRequest{Entry: &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "db", Namespace: namespace}}}
	}
	enterprise := []any{firstEnterpriseType + 1, fields{"Name": "default"}}
	node := func(service fields) []any {
		service["ID"], service["Service"] = "s", "s"
		return []any{wire.RegisterRequestType, fields{"Node": "n", "Address": "a", "Service": service}}
	}
	peering := func(protobuf string) []any {
		return slices.Concat(enterprise, []any{wire.PeeringWriteType, []byte("\x0a\x01i\x12\x01p" + protobuf)})
	}
	for name, tt := range map[string]struct {
		records []any
		merges  bool
	}{
		"key":                {[]any{wire.KVSRequestType, fields{"Key": "k", "Namespace": "team"}}, true},
		"token":              {[]any{wire.ACLTokenSetRequestType, fields{"AccessorID": "a", "SecretID": "s", "Partition": "team"}}, true},
		"peering":            {peering("\x1a\x04team"), true},
		"service":            {node(fields{"Namespace": "team"}), true},
		"colliding_entries":  {slices.Concat(entry(""), entry("team")), true},
		"enterprise_entry":   {slices.Concat(enterprise, entry("team")), true},
		"enterprise_default": {slices.Concat(enterprise, entry("default"), node(fields{"Namespace": "default"})), false},
		"earlier_release":    {entry("team"), false},
		"metadata":           {node(fields{"Meta": fields{"Namespace": "team"}}), false},
		"remote_partition":   {peering("\x8a\x01\x06\x0a\x04team"), false},
	} {
		snap := encodeSnapshot(t, fields{"LastIndex": 5}, tt.records...)
		if _, _, err := NewFSM().CheckSnapshot(bytes.NewReader(snap)); (err != nil) != tt.merges {
			t.Errorf("%s: CheckSnapshot = %v", name, err)
		}
		if _, result, err := readState(bytes.NewReader(snap)); err != nil || (result.Merged != nil) != tt.merges {
			t.Errorf("%s: readState = %+v, %v", name, result, err)
		}
	}
}
