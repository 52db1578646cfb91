package wire

import (
	"strings"
	"time"
)

// The types of the checks that mark maintenance.
const (
	// MaintenanceType marks a check that the node's agent owns.
	MaintenanceType = "maintenance"
	// MaintenanceOrderType marks a check that the servers wrote and the node's agent has not yet applied. A critical check enables maintenance
	// mode, and a passing check disables it.
	MaintenanceOrderType = "maintenance-order"
)

// MaintenanceRequest enables or disables maintenance mode for a node or one of its instances.
type MaintenanceRequest struct {
	Datacenter string
	Node       string
	ServiceID  string // empty: the whole node
	Enable     bool
	Reason     string
	Duration   time.Duration // 0: until disabled
	Until      time.Time     // the exact end, which overrides Duration at leaders that know this field. Optional.
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *MaintenanceRequest) RequestDatacenter() string { return r.Datacenter }

// MaintenanceID returns the ID of the check that marks the maintenance of an instance, or of the node if serviceID is empty.
func MaintenanceID(serviceID string) string {
	if serviceID == "" {
		return NodeMaint
	}
	return ServiceMaintPrefix + serviceID
}

// MaintenanceCheck returns the check that marks maintenance, with Consul's texts.
func MaintenanceCheck(serviceID, reason string) *HealthCheck {
	c := &HealthCheck{CheckID: MaintenanceID(serviceID), Name: "Node Maintenance Mode", Notes: reason, ServiceID: serviceID, Status: HealthCritical, Type: MaintenanceType}
	subject := "node"
	if serviceID != "" {
		c.Name, subject = "Service Maintenance Mode", "service"
	}
	if reason == "" {
		c.Notes = "Maintenance mode is enabled for this " + subject + ", but no reason was provided. This is a default message."
	}
	return c
}

// MarksMaintenance reports whether a check says that its node or its instance is in maintenance.
func (c *HealthCheck) MarksMaintenance() bool {
	return c.Status == HealthCritical && strings.HasPrefix(c.CheckID, "_") && c.CheckID == MaintenanceID(c.ServiceID)
}

// MaintenanceTerms records who enabled maintenance mode, and when it expires. The terms are kept in the check's output, so that every
// Consul version stores and shows them.
type MaintenanceTerms struct {
	Author     string    // may be empty
	Begin, End time.Time // Begin is zero if it is unknown, and End if the maintenance does not expire
}

// String returns the terms as lines: "Since: 2026-01-02T03:04:05Z", "Until: …" and "By: …".
func (t MaintenanceTerms) String() string {
	text := ""
	if !t.Begin.IsZero() {
		text = "Since: " + t.Begin.UTC().Format(time.RFC3339)
	}
	if !t.End.IsZero() {
		text += "\nUntil: " + t.End.UTC().Format(time.RFC3339)
	}
	if t.Author != "" {
		text += "\nBy: " + strings.Join(strings.Fields(t.Author), " ")
	}
	return strings.TrimSpace(text)
}

// ParseMaintenanceTerms parses the output of MaintenanceTerms.String. Missing fields stay zero.
func ParseMaintenanceTerms(output string) (t MaintenanceTerms) {
	for line := range strings.SplitSeq(output, "\n") {
		switch name, value, _ := strings.Cut(line, ": "); name {
		case "Since":
			t.Begin, _ = time.Parse(time.RFC3339, value)
		case "Until":
			t.End, _ = time.Parse(time.RFC3339, value)
		case "By":
			t.Author = value
		}
	}
	return t
}
