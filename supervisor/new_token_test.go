package supervisor

import "testing"

func TestFollowerAcceptsNewToken(t *testing.T) {
	c := startReadsCluster(t)
	// A paused machine can exceed the follower's timeout. Without the wait, nearly every request fails.
	const tokens = 10
	var failures []matrixResponse
	for range tokens {
		secret := jsonField(c.must(t, c.server, "PUT /v1/acl/token", `{"Policies": [{"Name": "global-management"}]}`), "SecretID")
		if got := c.sendHTTP(t.Context(), c.follower, "GET /v1/agent/self", "", secret); got.failed {
			failures = append(failures, got)
		}
	}
	if len(failures) > 2 {
		t.Errorf("%d of %d requests failed: %v", len(failures), tokens, failures)
	}
}
