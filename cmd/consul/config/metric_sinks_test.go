package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestMetricSinkAddresses(t *testing.T) {
	const all = "statsite_address statsd_address dogstatsd_addr"
	for address, acceptedBy := range map[string]string{
		"": all, "127.0.0.1:8125": all, "[::1]:8125": all, ":8125": all, "not-yet.example:8125": all,
		"localhost": "dogstatsd_addr", "unix:///run/dsd.socket": "dogstatsd_addr", `\\.\pipe\dsd`: "dogstatsd_addr",
		"unix://": "", "/run/dsd.socket": "", "udp://localhost:8125": "", "localhost:": "", "localhost:0": "", "localhost:81250": "", "::1": "",
	} {
		for key := range strings.FieldsSeq(all) {
			_, warnings, err := Load(args(t, "-data-dir", "/d", "-bind", "127.0.0.1", "-hcl", fmt.Sprintf("telemetry { %s = %q }", key, address)))
			warned := strings.Contains(fmt.Sprint(warnings), "must be host:port")
			if err != nil || warned == strings.Contains(acceptedBy, key) {
				t.Errorf("%s = %q: %v, %v", key, address, warnings, err)
			}
		}
	}
}
