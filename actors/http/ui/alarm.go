package ui

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// alarm signals an outage in the browser tab's title and icon.
type alarm struct{ Text string } // empty: no alarm

// alarmAbout returns the alarm for a datacenter with these services and call faults.
func (r *pageRequest) alarmAbout(services []serviceRow, faults callFaults) *alarm {
	switch down, failing := countDown(services), faults.critical(); {
	case r.leaderless:
		return &alarm{"no leader"}
	case down > 0 && failing > 0:
		return &alarm{fmt.Sprint(down, " down, ", failing, " failing")}
	case failing > 0:
		return &alarm{fmt.Sprint(failing, " failing")}
	case down > 0:
		return &alarm{fmt.Sprint(down, " down")}
	default:
		return &alarm{}
	}
}

// countDown counts the services that are down. They must be sorted worst first.
func countDown(services []serviceRow) int {
	if i := slices.IndexFunc(services, func(s serviceRow) bool { return s.Share.Status() != wire.HealthCritical }); i >= 0 {
		return i
	}
	return len(services)
}

// Alarm returns the alarm, or nil if the page has not read the health of all services. assets/alarm.js then asks for alarmText.
func (r *pageRequest) Alarm() *alarm { return r.alarm }

// alarmText responds with the alarm's text. It does not count services that the user may not read.
//
// Every open tab polls it, so it avoids reading the whole catalog at rest. If nothing is down, it sends the catalog's index, which the next
// poll returns as ?healthy.
func alarmText(r *pageRequest) (any, error) {
	var all servicehealth.Summaries
	index, err := r.passingIndex()
	if err == nil && (index == "" || index != r.Param("healthy")) {
		err = r.glance(&all, summariesPath, "health", "")
	}
	services := serviceRows(all)
	if err == nil && countDown(services) == 0 {
		r.out.Header().Set("X-Healthy-Index", index)
	}
	faults := r.currentFaults(all, faultRefresh)
	r.out.Header().Set("Content-Type", "text/plain; charset=utf-8")
	r.out.WriteHeader(http.StatusOK)
	_, _ = r.out.Write([]byte(r.alarmAbout(services, faults).Text)) // the browser may have gone
	return nil, errAnswered
}

// passingIndex returns the index of the catalog's services, or "" while a check fails. If all checks pass, only a registration or a
// deregistration can take a service down, by leaving its proxy or its min-instances without an instance. A new min-instances
// for an absent service raises this alarm only at the next change of the catalog.
func (r *pageRequest) passingIndex() (string, error) {
	f, err := r.failing()
	if err != nil || len(f.All) > 0 {
		return "", err
	}
	err = r.read(new([]byte), "/v1/catalog/services", "", "only", "index")
	return fmt.Sprint(r.reads[len(r.reads)-1].index), err
}
