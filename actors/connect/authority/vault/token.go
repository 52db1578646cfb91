package vault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
)

const (
	lookupPath = "auth/token/lookup-self"
	renewPath  = "auth/token/renew-self"
	// serviceAccountFile is where Kubernetes mounts a pod's service account token.
	serviceAccountFile = "/var/run/secrets/kubernetes.io/serviceaccount/token"
)

// login describes how to log in with an auth method.
type login struct {
	path   string
	params map[string]any
	files  map[string]string // the parameters that are read from files at each login
}

// readLogin parses the AuthMethod setting, which has the same parameters as in Consul.
func readLogin(method any) (*login, error) {
	kind := text(method, "Type")
	l := &login{
		path:   "auth/" + strings.Trim(cmp.Or(text(method, "MountPath"), kind), "/") + "/login",
		params: map[string]any{}, files: map[string]string{},
	}
	maps.Copy(l.params, connectca.Block(connectca.Setting(method, "Params")))
	fromFile := func(param, pathParam, usual string) {
		path, _ := l.params[pathParam].(string)
		if delete(l.params, pathParam); l.params[param] == nil && cmp.Or(path, usual) != "" {
			l.files[param] = cmp.Or(path, usual)
		}
	}
	var needs []string
	switch kind {
	case "kubernetes":
		fromFile("jwt", "token_path", serviceAccountFile)
		needs = []string{"role"}
	case "jwt":
		fromFile("jwt", "path", "")
		needs = []string{"role", "jwt"}
	case "approle":
		fromFile("role_id", "role_id_file_path", "")
		fromFile("secret_id", "secret_id_file_path", "")
		needs = []string{"role_id"}
	case "userpass", "ldap", "okta", "radius":
		l.path += "/" + url.PathEscape(text(l.params, "username"))
		needs = []string{"username"}
	case "cert", "github":
	default:
		return nil, fmt.Errorf("auth method %q is not supported: use approle, cert, github, jwt, kubernetes, ldap, okta, radius or userpass, or a Token", kind)
	}
	for _, name := range needs {
		if l.params[name] == nil && l.files[name] == "" {
			return nil, fmt.Errorf("the auth method %s needs %q in its Params", kind, name)
		}
	}
	return l, nil
}

// lease is a token with its TTL in seconds.
type lease struct {
	Auth struct {
		Token   string `json:"client_token"`
		Seconds int64  `json:"lease_duration"`
	}
}

// logIn gets a new token and returns its TTL.
func (c *Client) logIn(ctx context.Context) (time.Duration, error) {
	params := maps.Clone(c.login.params)
	for name, path := range c.login.files {
		secret, err := readFile(path)
		if err != nil {
			return 0, fmt.Errorf("read the %s for the Vault login: %w", name, err)
		}
		params[name] = strings.TrimSpace(string(secret))
	}
	var got lease
	body, err := c.send(ctx, "", http.MethodPut, c.namespace, c.login.path, params)
	if err == nil {
		err = decode(body, c.login.path, &got)
	}
	switch {
	case err != nil:
		return 0, err
	case got.Auth.Token == "":
		return 0, errors.New("the Vault login returned no token")
	}
	c.token.Store(&got.Auth.Token)
	return time.Duration(got.Auth.Seconds) * time.Second, nil
}

// RenewToken renews the token as far as Vault allows, or logs in again. It returns the remaining TTL, or 0 if the token never expires.
func (c *Client) RenewToken(ctx context.Context) (time.Duration, error) {
	var token struct {
		Data struct {
			Renewable bool
			TTL       int64
			FullTTL   int64 `json:"creation_ttl"`
		}
	}
	body, err := c.call(ctx, http.MethodGet, c.namespace, lookupPath, nil)
	if err == nil {
		err = decode(body, lookupPath, &token)
	}
	if err != nil || token.Data.TTL == 0 {
		return 0, err
	}
	left := token.Data.TTL
	if token.Data.Renewable {
		var got lease
		if body, err = c.call(ctx, http.MethodPut, c.namespace, renewPath, struct{}{}); err == nil {
			err = decode(body, renewPath, &got)
		}
		left = got.Auth.Seconds
	}
	if c.login != nil && (err != nil || left <= token.Data.FullTTL/2) { // it is approaching its maximum TTL
		return c.logIn(ctx)
	}
	return time.Duration(max(left, 1)) * time.Second, err
}

// CheckToken returns an error unless Vault is reachable, is unsealed and accepts the token.
func (c *Client) CheckToken(ctx context.Context) error {
	_, err := c.call(ctx, http.MethodGet, c.namespace, lookupPath, nil)
	return err
}
