package http

import (
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/operator: https://developer.hashicorp.com/consul/api-docs/operator.
var (
	operatorUsage = query[wire.OperatorUsageRequest, wire.Usage]{
		read: endpoint.OperatorUsage, tenancy: ignoreTenancy,
		args: func(r *request, args *wire.OperatorUsageRequest) error {
			args.Datacenter = r.datacenter()
			args.Global = r.flag("global")
			return nil
		},
		show: replyAsJSON[wire.Usage],
	}.handle

	autopilotGet = query[wire.DCSpecificRequest, wire.AutopilotConfig]{
		plainErrors: true, read: endpoint.AutopilotGetConfiguration, tenancy: ignoreTenancy, args: datacenterArgs,
		show: func(_ *request, reply *wire.AutopilotConfig) (*answer, error) {
			return jsonAnswer((*autopilotJSON)(reply)), nil
		},
	}.handle

	autopilotSet = command[wire.AutopilotSetConfigRequest, bool]{
		write: endpoint.AutopilotSetConfiguration,
		args:  autopilotArgs,
		show: func(args *wire.AutopilotSetConfigRequest, changed *bool) *answer {
			return jsonAnswer(!args.CAS || *changed)
		},
	}.handle
)

// autopilotDefaults are the values of the fields that a new configuration leaves out.
var autopilotDefaults = wire.AutopilotConfig{
	CleanupDeadServers:      true,
	LastContactThreshold:    200 * time.Millisecond,
	MaxTrailingLogs:         250,
	ServerStabilizationTime: 10 * time.Second,
}

func autopilotArgs(r *request, args *wire.AutopilotSetConfigRequest) error {
	args.Config = autopilotDefaults
	if err := r.decodeWithPrefix("Error parsing autopilot config", (*autopilotJSON)(&args.Config)); err != nil {
		return err
	}
	args.Datacenter = r.datacenter()
	args.Config.CreateIndex, args.Config.ModifyIndex = 0, 0
	if r.has("cas") {
		index, err := strconv.ParseUint(r.param("cas"), 10, 64)
		if err != nil {
			return newError(http.StatusBadRequest, "Error parsing cas value: "+err.Error())
		}
		args.Config.ModifyIndex, args.CAS = index, true
	}
	return nil
}

// autopilotJSON is the autopilot configuration in the API, where durations are text.
type autopilotJSON wire.AutopilotConfig

// autopilotTexts has the durations as text. Its fields hide those with the same names in the
// embedded struct.
type autopilotTexts struct {
	LastContactThreshold    duration
	ServerStabilizationTime duration
	*autopilotPlain
}

type autopilotPlain autopilotJSON // without the methods, which would call themselves

// MarshalJSON implements json.Marshaler.
func (c *autopilotJSON) MarshalJSON() ([]byte, error) {
	return json.Marshal(autopilotTexts{
		LastContactThreshold:    duration(c.LastContactThreshold),
		ServerStabilizationTime: duration(c.ServerStabilizationTime),
		autopilotPlain:          (*autopilotPlain)(c),
	})
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *autopilotJSON) UnmarshalJSON(data []byte) error {
	in := autopilotTexts{
		LastContactThreshold:    duration(c.LastContactThreshold),
		ServerStabilizationTime: duration(c.ServerStabilizationTime),
		autopilotPlain:          (*autopilotPlain)(c),
	}
	if err := json.Unmarshal(data, &in); err != nil {
		return err
	}
	c.LastContactThreshold = time.Duration(in.LastContactThreshold)
	c.ServerStabilizationTime = time.Duration(in.ServerStabilizationTime)
	return nil
}

// duration is written to JSON as text, and read from text or from a number of nanoseconds.
type duration time.Duration

// MarshalJSON implements json.Marshaler.
func (d duration) MarshalJSON() ([]byte, error) { return json.Marshal(time.Duration(d).String()) }

// UnmarshalJSON implements json.Unmarshaler.
func (d *duration) UnmarshalJSON(data []byte) error {
	if len(data) > 0 && data[0] != '"' {
		return json.Unmarshal(data, (*time.Duration)(d))
	}
	var text string
	if err := json.Unmarshal(data, &text); err != nil {
		return err
	}
	parsed, err := time.ParseDuration(text)
	*d = duration(parsed)
	return err
}

// ExactFieldNames implements unknownfield.Exact.
func (*autopilotJSON) ExactFieldNames() {}
