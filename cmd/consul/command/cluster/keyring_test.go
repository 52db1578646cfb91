package cluster

import (
	"slices"
	"strings"
	"testing"

	hcli "github.com/hashicorp/cli"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
	"github.com/actor-consul/consul/messages/agentrpc"
)

func TestKeyringAction(t *testing.T) {
	const oneOf = "needs exactly one of -list, -list-primary, -install, -use and -remove"
	tests := []struct {
		name    string
		args    []string
		command agentrpc.Command
		key     string
		err     string
	}{
		{name: "list", args: []string{"-list"}, command: agentrpc.ListKeys},
		{name: "install", args: []string{"-install=k"}, command: agentrpc.InstallKey, key: "k"},
		{name: "use", args: []string{"-use", "k"}, command: agentrpc.UseKey, key: "k"},
		{name: "remove_relayed", args: []string{"-relay-factor=5", "-remove=k"}, command: agentrpc.RemoveKey, key: "k"},
		{name: "nothing", err: oneOf},
		{name: "no_action", args: []string{"-relay-factor=1"}, err: oneOf},
		{name: "two", args: []string{"-list", "-use=k"}, err: oneOf},
		{name: "list_denied", args: []string{"-list=false"}, err: "-list=false selects no operation"},
		{name: "empty_key", args: []string{"-use="}, err: "the key is empty"},
		{name: "too_many_relays", args: []string{"-list", "-relay-factor=6"}, err: "-relay-factor must be at most 5"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := newKeyringCommand(hcli.NewMockUi()).(*keyringCommand)
			if _, ok := c.Parse(tt.args, 0, 0); !ok {
				t.Fatalf("parse(%q) refused", tt.args)
			}
			action, err := c.action()
			if tt.err != "" {
				if err == nil || err.Error() != tt.err {
					t.Fatalf("action() error = %v, want %s", err, tt.err)
				}
				return
			}
			if err != nil || action.command != tt.command || action.key != tt.key {
				t.Errorf("action() = %+v, %v; want %s of %q", action, err, tt.command, tt.key)
			}
		})
	}
}

// twoPools is the LAN pool of a datacenter, with three members, and the WAN pool.
var twoPools = []agentrpc.KeyringInfo{
	{Datacenter: "dc1", Pool: "LAN", NumNodes: 3},
	{Datacenter: "dc1", Pool: "WAN", NumNodes: 1},
}

func TestKeyringList(t *testing.T) {
	got := keyringList(&agentrpc.KeyringResponse{
		Info: append(slices.Clone(twoPools),
			agentrpc.KeyringInfo{Datacenter: "dc2", Pool: "LAN", Error: "nobody there"},
			agentrpc.KeyringInfo{Datacenter: "dc3", Pool: "LAN", NumNodes: 2, Error: "1/2 nodes reported success"}),
		Keys: []agentrpc.KeyringEntry{
			{Datacenter: "dc3", Pool: "LAN", Key: "a=", Count: 1},
			{Datacenter: "dc1", Pool: "LAN", Key: "b=", Count: 2},
			{Datacenter: "dc1", Pool: "LAN", Key: "a=", Count: 3},
			{Datacenter: "dc1", Pool: "WAN", Key: "a=", Count: 1},
		},
		Messages: []agentrpc.KeyringMessage{
			{Datacenter: "dc1", Pool: "LAN", Node: "web", Message: "slow"},
			{Datacenter: "dc3", Pool: "LAN", Node: "x", Message: "told elsewhere"},
		},
	})
	want := "\n" +
		"WAN:\n" +
		"  a= [1/1]\n" +
		"\n" +
		"dc1 (LAN):\n" +
		"  ===> web: slow\n" +
		"  a= [3/3]\n" +
		"  b= [2/3]\n" +
		"\n" +
		"dc3 (LAN):\n" +
		"  a= [1/2]"
	if got != want {
		t.Errorf("keyringList() =\n%s\nwant\n%s", got, want)
	}
}

func TestKeyringJSON(t *testing.T) {
	responses := map[string]string{"GET /v1/operator/keyring": `[{"Datacenter":"dc1","Keys":{"a=":3,"b=":2},"PrimaryKeys":{"a=":3},"NumNodes":3},` +
		`{"WAN":true,"Datacenter":"dc1","Keys":{"c=":1},"PrimaryKeys":{"c=":1},"NumNodes":1}]`}
	for flag, want := range map[string]string{
		"-list":         `[{"WAN":true,"Datacenter":"dc1","Keys":{"c=":1},"NumNodes":1},{"WAN":false,"Datacenter":"dc1","Keys":{"a=":3,"b=":2},"NumNodes":3}]`,
		"-list-primary": `[{"WAN":true,"Datacenter":"dc1","PrimaryKeys":{"c=":1},"NumNodes":1},{"WAN":false,"Datacenter":"dc1","PrimaryKeys":{"a=":3},"NumNodes":3}]`,
		"-remove=b=":    "",
	} {
		status, stdout, stderr, requests := clitest.Run(t, Commands, "keyring -format=json "+flag, responses)
		if got := strings.Join(strings.Fields(stdout), ""); got != want || (status == 0) != (want != "") || (requests == nil) != (want == "") {
			t.Errorf("%s: exit status %d, stdout %s, stderr %q, requests %q; want %s", flag, status, got, stderr, requests, want)
		}
	}
}

func TestKeyringFailures(t *testing.T) {
	failed := []agentrpc.KeyringInfo{
		{Datacenter: "dc1", Pool: "LAN", NumNodes: 3, Error: "1/3 nodes reported failure"},
		{Datacenter: "dc1", Pool: "WAN", NumNodes: 1},
	}
	messages := []agentrpc.KeyringMessage{
		{Datacenter: "dc1", Pool: "LAN", Node: "web\x07", Message: "key is not in the keyring"},
		{Datacenter: "dc1", Pool: "WAN", Node: "server-1.dc1", Message: "fine"},
	}
	tests := []struct {
		name   string
		answer agentrpc.KeyringResponse
		want   string
	}{
		{"no_error", agentrpc.KeyringResponse{Info: twoPools, Messages: messages}, ""},
		{"no_answer", agentrpc.KeyringResponse{}, ""},
		{
			"one_pool", agentrpc.KeyringResponse{Info: failed, Messages: messages},
			"\ndc1 (LAN) error: 1/3 nodes reported failure\n" + `  web\a: key is not in the keyring`,
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := keyringFailures(&tt.answer); got != tt.want {
				t.Errorf("keyringFailures() =\n%s\nwant\n%s", got, tt.want)
			}
		})
	}
}
