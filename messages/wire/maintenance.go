package wire

import (
	"strings"
	"time"
)

// The types of the checks that mark maintenance.
const (
	// MaintenanceType is that of a check which the agent of the node has.
	MaintenanceType = "maintenance"
	// MaintenanceOrderType is that of a check which the servers have written, and which the agent of the node has not taken over
	// yet. A critical one begins the maintenance, and a passing one ends it.
	MaintenanceOrderType = "maintenance-order"
)

// MaintenanceRequest begins or ends the maintenance of a node, or of an instance on it.
type MaintenanceRequest struct {
	Datacenter string
	Node       string
	ServiceID  string // empty: the whole node
	Enable     bool
	Reason     string
	Duration   time.Duration // 0: it has no end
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

// MaintenanceTerms say who has begun a maintenance, and when it ends. They are the output of its check, so that every version of
// Consul stores and shows them.
type MaintenanceTerms struct {
	Author     string    // may be empty
	Begin, End time.Time // End is zero if it has none
}

// String returns the terms as lines: "Since: 2026-01-02T03:04:05Z", "Until: …" and "By: …".
func (t MaintenanceTerms) String() string {
	text := "Since: " + t.Begin.UTC().Format(time.RFC3339)
	if !t.End.IsZero() {
		text += "\nUntil: " + t.End.UTC().Format(time.RFC3339)
	}
	if t.Author != "" {
		text += "\nBy: " + strings.Join(strings.Fields(t.Author), " ")
	}
	return text
}

// ParseMaintenanceTerms is the reverse of MaintenanceTerms.String. What the text lacks is zero.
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
