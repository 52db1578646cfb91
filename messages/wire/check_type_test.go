package wire

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestCheckTypeAsWritten(t *testing.T) {
	for name, tt := range map[string]struct {
		text, sort string
		want       CheckType
	}{
		"ping_of_h2":        {`{"H2PING":"x:1","Interval":"1s"}`, "h2ping", CheckType{H2PING: "x:1", H2PingUseTLS: true, Interval: time.Second}},
		"ping_without_tls":  {`{"h2ping":"x:1","h2ping_use_tls":false,"interval":"1s"}`, "h2ping", CheckType{H2PING: "x:1", Interval: time.Second}},
		"args":              {`{"args":["a","b"],"interval":"1s"}`, "script", CheckType{ScriptArgs: []string{"a", "b"}, Interval: time.Second}},
		"script_args":       {`{"script_args":["a"],"interval":"1s"}`, "script", CheckType{ScriptArgs: []string{"a"}, Interval: time.Second}},
		"script":            {`{"Script":"exit 1","Interval":"1s"}`, "script", CheckType{ScriptArgs: []string{"/bin/sh", "-c", "exit 1"}, Interval: time.Second}},
		"script_in_a_shell": {`{"Script":"exit 1","Shell":"/bin/bash","Interval":"1s"}`, "script", CheckType{ScriptArgs: []string{"/bin/bash", "-c", "exit 1"}, Shell: "/bin/bash", Interval: time.Second}},
		"docker":            {`{"DockerContainerID":"c","Args":["a"],"Interval":"1s"}`, "docker", CheckType{DockerContainerID: "c", ScriptArgs: []string{"a"}, Interval: time.Second}},
		"grpc":              {`{"GRPC":"x:1/y","GRPCUseTLS":true,"Interval":"1s"}`, "grpc", CheckType{GRPC: "x:1/y", GRPCUseTLS: true, Interval: time.Second}},
		"alias":             {`{"alias_service":"web"}`, "alias", CheckType{AliasService: "web"}},
		"ttl":               {`{"TTL":"5s"}`, "ttl", CheckType{TTL: 5 * time.Second}},
		"tcp":               {`{"TCP":"x:1","Interval":1000000000}`, "tcp", CheckType{TCP: "x:1", Interval: time.Second}},
		"udp":               {`{"UDP":"x:1","Interval":"1s"}`, "udp", CheckType{UDP: "x:1", Interval: time.Second}},
		"os_service":        {`{"os_service":"sshd","Interval":"1s"}`, "os_service", CheckType{OSService: "sshd", Interval: time.Second}},
		"nothing":           {`{}`, "", CheckType{}},
	} {
		t.Run(name, func(t *testing.T) {
			var got CheckType
			if err := json.Unmarshal([]byte(tt.text), &got); err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(got, tt.want) {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
			if got.Type() != tt.sort {
				t.Errorf("it is of type %q, want %q", got.Type(), tt.sort)
			}
			if err := got.Validate(); (err == nil) == got.Empty() {
				t.Errorf("is it valid? %v", err)
			}
			kept, err := json.Marshal(got)
			if err != nil {
				t.Fatal(err)
			}
			var again CheckType
			if err := json.Unmarshal(kept, &again); err != nil || !reflect.DeepEqual(again, got) {
				t.Errorf("kept as %s it is read as %+v, %v", kept, again, err)
			}
		})
	}
}

func TestCheckDefinitionAsWritten(t *testing.T) {
	var got CheckDefinition
	if err := json.Unmarshal([]byte(`{"ID":"a","Name":"n","service_id":"web","Token":"t","TTL":"5s"}`), &got); err != nil {
		t.Fatal(err)
	}
	want := CheckDefinition{ServiceID: "web", Token: "t", CheckType: CheckType{CheckID: "a", Name: "n", TTL: 5 * time.Second}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if err := json.Unmarshal([]byte(`{"Name":"n","TTL":"nope"}`), &got); err == nil {
		t.Error("a TTL that is no duration was read")
	}
}

// TestCheckTypes pins the type and the error of checks for combinations of fields.
// inCatalog is the type of a check in the catalog that has the same fields.
func TestCheckTypes(t *testing.T) {
	several := errors.New("the check has several types")
	const s = time.Second
	args := []string{"a"}
	for name, tt := range map[string]struct {
		check           CheckType
		want, inCatalog string
		err             error
		program         bool
	}{
		"nothing":            {CheckType{}, "", "", errNoTTL, false},
		"interval_alone":     {CheckType{Interval: s}, "", "", errNoTTL, false},
		"grpc":               {CheckType{GRPC: "x", Interval: s}, "grpc", "grpc", nil, false},
		"http":               {CheckType{HTTP: "x", Interval: s}, "http", "http", nil, false},
		"ttl":                {CheckType{TTL: s}, "ttl", "ttl", nil, false},
		"tcp":                {CheckType{TCP: "x", Interval: s}, "tcp", "tcp", nil, false},
		"udp":                {CheckType{UDP: "x", Interval: s}, "udp", "udp", nil, false},
		"alias_of_a_node":    {CheckType{AliasNode: "x"}, "alias", "alias", nil, false},
		"alias_of_a_service": {CheckType{AliasService: "x"}, "alias", "alias", nil, false},
		"docker":             {CheckType{DockerContainerID: "x", ScriptArgs: args, Interval: s}, "docker", "docker", nil, true},
		"script":             {CheckType{ScriptArgs: args, Interval: s}, "script", "script", nil, true},
		"h2ping":             {CheckType{H2PING: "x", Interval: s}, "h2ping", "h2ping", nil, false},
		"os_service":         {CheckType{OSService: "x", Interval: s}, "os_service", "os_service", nil, false},

		"grpc_without_interval":       {CheckType{GRPC: "x"}, "", "grpc", errNoInterval, false},
		"http_without_interval":       {CheckType{HTTP: "x"}, "", "", errNoInterval, false},
		"tcp_without_interval":        {CheckType{TCP: "x"}, "", "", errNoInterval, false},
		"udp_without_interval":        {CheckType{UDP: "x"}, "", "", errNoInterval, false},
		"docker_without_interval":     {CheckType{DockerContainerID: "x", ScriptArgs: args}, "script", "", errNoInterval, true},
		"script_without_interval":     {CheckType{ScriptArgs: args}, "script", "", errNoInterval, true},
		"h2ping_without_interval":     {CheckType{H2PING: "x"}, "", "", errNoInterval, false},
		"os_service_without_interval": {CheckType{OSService: "x"}, "", "", errNoInterval, false},
		"container_without_program":   {CheckType{DockerContainerID: "x", Interval: s}, "", "", errNoTTL, false},

		"ttl_with_interval":        {CheckType{TTL: s, Interval: s}, "ttl", "ttl", errIntervalAndTTL, false},
		"http_with_ttl":            {CheckType{HTTP: "x", TTL: s}, "ttl", "ttl", errNoInterval, false},
		"http_with_both_times":     {CheckType{HTTP: "x", TTL: s, Interval: s}, "http", "http", errIntervalAndTTL, false},
		"tcp_with_both_times":      {CheckType{TCP: "x", TTL: s, Interval: s}, "ttl", "ttl", errIntervalAndTTL, false},
		"alias_with_interval":      {CheckType{AliasService: "x", Interval: s}, "alias", "alias", nil, false},
		"alias_with_ttl":           {CheckType{AliasService: "x", TTL: s}, "ttl", "ttl", errAliasTTL, false},
		"alias_and_http":           {CheckType{AliasService: "x", HTTP: "x", Interval: s}, "http", "http", errAliasInterval, false},
		"alias_and_http_timeless":  {CheckType{AliasService: "x", HTTP: "x"}, "alias", "alias", errNoInterval, false},
		"alias_and_script":         {CheckType{AliasNode: "x", ScriptArgs: args, Interval: s}, "alias", "alias", errAliasInterval, true},
		"grpc_before_http":         {CheckType{GRPC: "x", HTTP: "x", Interval: s}, "grpc", "grpc", several, false},
		"http_before_tcp":          {CheckType{HTTP: "x", TCP: "x", Interval: s}, "http", "http", several, false},
		"tcp_before_udp":           {CheckType{TCP: "x", UDP: "x", Interval: s}, "tcp", "tcp", several, false},
		"udp_before_docker":        {CheckType{UDP: "x", DockerContainerID: "x", ScriptArgs: args, Interval: s}, "udp", "udp", several, true},
		"script_before_h2ping":     {CheckType{ScriptArgs: args, H2PING: "x", Interval: s}, "script", "script", several, true},
		"h2ping_before_os_service": {CheckType{H2PING: "x", OSService: "x", Interval: s}, "h2ping", "h2ping", several, false},

		"output_size":            {CheckType{TTL: s, OutputMaxSize: -1}, "ttl", "ttl", errOutputMaxSize, false},
		"warns_too_late":         {CheckType{TTL: s, FailuresBeforeWarning: 2, FailuresBeforeCritical: 1}, "ttl", "ttl", errWarnsTooLate, false},
		"times_before_the_rest":  {CheckType{OutputMaxSize: -1, FailuresBeforeWarning: 2}, "", "", errNoTTL, false},
		"size_before_thresholds": {CheckType{TTL: s, OutputMaxSize: -1, FailuresBeforeWarning: 2}, "ttl", "ttl", errOutputMaxSize, false},
	} {
		t.Run(name, func(t *testing.T) {
			c := tt.check
			if got := c.Type(); got != tt.want {
				t.Errorf("it is of type %q, want %q", got, tt.want)
			}
			d := HealthCheckDefinition{
				HTTP: c.HTTP, TCP: c.TCP, UDP: c.UDP, GRPC: c.GRPC, H2PING: c.H2PING, OSService: c.OSService, ScriptArgs: c.ScriptArgs,
				DockerContainerID: c.DockerContainerID, AliasNode: c.AliasNode, AliasService: c.AliasService, TTL: c.TTL, Interval: c.Interval,
			}
			if got := d.Type(); got != tt.inCatalog {
				t.Errorf("in the catalog it is of type %q, want %q", got, tt.inCatalog)
			}
			if err := c.Validate(); !errors.Is(err, tt.err) && (tt.err == nil || !strings.HasPrefix(fmt.Sprint(err), tt.err.Error())) {
				t.Errorf("err = %v, want %v", err, tt.err)
			}
			if got := c.RunsProgram(); got != tt.program {
				t.Errorf("it runs a program: %t, want %t", got, tt.program)
			}
		})
	}
	if (*CheckType)(nil).RunsProgram() {
		t.Error("a check that is not run runs a program")
	}
}
