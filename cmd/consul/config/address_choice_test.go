package config

import (
	"strings"
	"testing"
)

func TestAddressesOnPublicHost(t *testing.T) {
	const loopback, public, rejected = "127.0.0.1 127.0.0.1 127.0.0.1", "203.0.113.20 203.0.113.20 203.0.113.20", ""
	for flags, want := range map[string]string{ // bind_addr, serf_lan and advertise_addr
		"-server -bootstrap":                             loopback,
		"-server -bootstrap-expect=1":                    loopback,
		"-server -bootstrap-expect=1 -secure":            loopback,
		"-dev -bind 0.0.0.0":                             loopback,
		"-server -bootstrap -bind eth0":                  public,
		"-serf-lan-bind eth0 -client eth0":               public,
		"-server -bootstrap -advertise eth0":             public,
		"":                                               rejected,
		"-server -bootstrap-expect=3":                    rejected,
		"-server -bootstrap -retry-join a.example":       rejected,
		"-server -bootstrap -retry-join-wan a.example":   rejected,
		"-server -bootstrap -join-token-file token":      rejected,
		"-server -bootstrap -advertise-wan 203.0.113.20": rejected,
		"-server -bootstrap -bind eth1":                  rejected,
	} {
		a := args(t, strings.Fields("-data-dir data "+flags)...)
		a.Host.Locals = locals("203.0.113.20")
		rt, _, err := Load(a)
		got := rejected
		if err == nil {
			got = rt.BindAddr + " " + rt.SerfLAN + " " + rt.AdvertiseAddr
		}
		if got != want {
			t.Errorf("%s: got %q, %v, want %q", flags, got, err, want)
		}
	}
}
