package config

import (
	"strings"
	"testing"
)

func TestRisks(t *testing.T) {
	const key = "-encrypt pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
	for flags, want := range map[string]string{
		"-server -bootstrap":                                   "",
		"-server -bootstrap -bind 0.0.0.0":                     "bind_addr",
		"-server -advertise-wan 203.0.113.20":                  "advertise_addr_wan",
		"-server -bind 0.0.0.0 " + key:                         "bind_addr",
		"-bind 0.0.0.0 " + key:                                 "",
		"-server -bootstrap -secure":                           "",
		"-server -bootstrap -bind 10.0.0.5":                    "",
		"-dev":                                                 "",
		"-dev -hcl acl{enabled=true,default_policy=\"allow\"}": "acl.enabled",
		"-dev -hcl raft_snapshot_threshold=-1":                 "raft_snapshot_threshold",
		"-server -bootstrap -secure -client 10.0.0.5 -hcl addresses{http=\"10.0.0.5\"}": "addresses.http",
	} {
		a := args(t, strings.Fields("-data-dir data "+flags)...)
		a.Host.Locals = locals("10.0.0.5", "203.0.113.20")
		rt, _, err := Load(a)
		if err != nil {
			t.Fatalf("%s: %v", flags, err)
		}
		var keys []string
		for _, r := range rt.Risks() {
			keys = append(keys, r.Key)
		}
		if got := strings.Join(keys, " "); got != want {
			t.Errorf("%s: got %q, want %q", flags, got, want)
		}
	}
}
