package aws

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestCallerIdentityError checks that the error has the reason from STS, but not the signed request that follows it.
func TestCallerIdentityError(t *testing.T) {
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<ErrorResponse>\n  <Error>\n    <Code>SignatureDoesNotMatch</Code>\n    <Message>Check your key.\n\nx-amz-security-token:%s</Message>\n"+
			"  </Error>\n</ErrorResponse>", r.Header.Get("X-Amz-Security-Token"))
	}))
	defer sts.Close()
	login := Login{Keys: Credentials{AccessKeyID: "id", SecretAccessKey: "s", SessionToken: "hush"}, Region: "r", STSEndpoint: sts.URL, WithEntity: true}
	const want = "cannot get the caller identity from AWS: SignatureDoesNotMatch: Check your key."
	if _, err := login.BearerToken(t.Context()); fmt.Sprint(err) != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
