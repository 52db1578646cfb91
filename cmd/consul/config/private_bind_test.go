package config

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestClusterPortsStayPrivate(t *testing.T) {
	const (
		private, wildcard, both = "10.0.0.5+lo", "0.0.0.0", "10.0.0.5+lo+203.0.113.20"
		key, verify             = " -encrypt pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=", " -hcl tls{internal_rpc{verify_incoming=true}}"
	)
	show := func(bind string, alsoLoopback bool, alsoBind []netip.Addr) string {
		if alsoLoopback {
			bind += "+lo"
		}
		for _, a := range alsoBind {
			bind += fmt.Sprint("+", a)
		}
		return bind
	}
	for flags, want := range map[string][3]string{ // server RPC, LAN and WAN
		"":                        {private, private, private},
		"-advertise 10.0.0.5":     {private, private, private},
		"-advertise 198.51.100.7": {private, private, private},
		key:                       {private, private, private},
		verify:                    {private, private, private},
		key + verify:              {wildcard, wildcard, wildcard},
		"-bind 0.0.0.0":           {wildcard, wildcard, wildcard},
		"-bind 10.0.0.5":          {"10.0.0.5", "10.0.0.5", "10.0.0.5"},
		"-serf-wan-bind 0.0.0.0":  {private, private, wildcard},

		key + verify + " -hcl encrypt_verify_incoming=false": {private, private, private},
		"-advertise-wan 203.0.113.20":                        {both, private, "203.0.113.20+lo+10.0.0.5"},
		"-advertise-wan 198.51.100.7":                        {private, private, private},
		"-advertise-wan 203.0.113.20 -serf-wan-port -1":      {private, private, private},
	} {
		a := args(t, strings.Fields("-data-dir data -server -bootstrap "+flags)...)
		a.Host.Locals = locals("10.0.0.5", "203.0.113.20", "2001:db8::20")
		rt, _, err := Load(a)
		if err != nil {
			t.Fatalf("%s: %v", flags, err)
		}
		got := [3]string{
			show(rt.BindAddr, rt.ServerLoopback, rt.ServerAlsoBind),
			show(rt.SerfLAN, rt.LAN.AlsoLoopback, rt.LAN.AlsoBind), show(rt.SerfWAN, rt.WAN.AlsoLoopback, rt.WAN.AlsoBind),
		}
		if got != want {
			t.Errorf("%s: got %v, want %v", flags, got, want)
		}
	}
}
