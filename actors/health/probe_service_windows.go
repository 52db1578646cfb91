package health

import (
	"context"

	"golang.org/x/sys/windows"

	"github.com/actor-consul/consul/messages/wire"
)

// serviceStates names the states of a Windows service that is not running, as Consul does.
var serviceStates = map[uint32]string{
	windows.SERVICE_STOPPED:          "Stopped",
	windows.SERVICE_PAUSED:           "Paused",
	windows.SERVICE_START_PENDING:    "StartPending",
	windows.SERVICE_STOP_PENDING:     "StopPending",
	windows.SERVICE_CONTINUE_PENDING: "ContinuePending",
	windows.SERVICE_PAUSE_PENDING:    "PausePending",
}

// osService returns the probe that queries the service control manager. The manager responds from its own records, so a hung
// service cannot block the probe.
func osService(_ *Config, run *wire.CheckType) probe {
	name := run.OSService
	return func(context.Context) result {
		state, err := serviceState(name)
		switch {
		case err != nil:
			return failing("the state of service %q is not known: %v", name, err)
		case state == windows.SERVICE_RUNNING:
			return passing("Service \"%s\" is healthy", name)
		case state == windows.SERVICE_STOPPED || state == windows.SERVICE_PAUSED:
			return failing("service status: %s - OS Service unhealthy", serviceStates[state])
		default:
			return result{wire.HealthWarning, "service status: " + serviceStates[state]}
		}
	}
}

// serviceState does not use the package svc/mgr, which requests an administrator's permissions.
func serviceState(name string) (uint32, error) {
	wide, err := windows.UTF16PtrFromString(name)
	if err != nil {
		return 0, err
	}
	manager, err := windows.OpenSCManager(nil, nil, windows.SC_MANAGER_CONNECT)
	if err != nil {
		return 0, err
	}
	defer windows.CloseServiceHandle(manager)
	service, err := windows.OpenService(manager, wide, windows.SERVICE_QUERY_STATUS)
	if err != nil {
		return 0, err
	}
	defer windows.CloseServiceHandle(service)
	var status windows.SERVICE_STATUS
	err = windows.QueryServiceStatus(service, &status)
	return status.CurrentState, err
}
