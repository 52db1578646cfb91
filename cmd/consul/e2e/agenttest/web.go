package agenttest

import (
	"net/http"
	"net/url"
	"strings"
)

// WebLogin logs in to the web interface, and returns the Cookie header for later requests. It is empty if the token is rejected.
func (a *Agent) WebLogin(token string) string {
	a.t.Helper()
	client := a.HTTPClient()
	defer client.CloseIdleConnections()
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	response, err := client.PostForm("http://"+a.HTTPAddr+"/ui/~/login", url.Values{"token": {token}})
	Check(a.t, err)
	defer response.Body.Close()
	for _, c := range response.Cookies() {
		if strings.HasPrefix(c.Name, "consul-login") {
			return c.Name + "=" + c.Value
		}
	}
	return ""
}
