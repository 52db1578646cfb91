package ui

import "testing"

// TestUnknownForecast uses a token that may not read all config entries.
func TestUnknownForecast(t *testing.T) {
	const denied = "403 Permission denied"
	f := withMesh(cluster("web"), "web")
	f.answers["/v1/config/service-router/web"] = denied
	shows(t, get(handler(f), "/ui/dc1/config/service-splitter/web/delete").Body.String(), "a deletion", "The effect on the traffic is unknown")

	forms := newFormAPI("1", "2")
	forms.answers["/v1/config/ingress-gateway"] = denied
	text, _ := previewed(handler(forms))
	shows(t, text, "a preview", "the servers may still reject a step|Start the canary")
}
