package acl

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/rules/oidcstate"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// oidcCallbackPath is where the provider sends the browser, as in Consul Enterprise.
	oidcCallbackPath = "/oidc/callback"
	// callbackTimeout limits how long the listener waits for a request's headers.
	callbackTimeout = 5 * time.Second
)

// oidcLoginFlags are the flags of `consul login -type=oidc`.
type oidcLoginFlags struct {
	listen    string
	noBrowser bool
}

func (f *oidcLoginFlags) add(flags *flag.FlagSet) {
	flags.StringVar(&f.listen, "oidc-callback-listen-addr", "localhost:8550", "receive the provider's redirect at http://`HOST:PORT`"+oidcCallbackPath)
	flags.BoolVar(&f.noBrowser, "oidc-no-browser", false, "only print the provider's login URL; do not open a browser")
}

// login sends the user to the provider, and waits for the redirect.
func (f *oidcLoginFlags) login(ui cli.UI, acl *api.ACL, method string, meta map[string]string) (*api.ACLToken, error) {
	ctx, stop := cli.SignalContext()
	defer stop()
	ctx, cancel := context.WithTimeoutCause(ctx, oidcstate.Lifetime, errors.New("the login was not finished in time; run the command again"))
	defer cancel()
	options := new(api.WriteOptions).WithContext(ctx)

	listener, redirectURI, err := f.openListener()
	if err != nil {
		return nil, fmt.Errorf("cannot listen for the provider's redirect; choose another -oidc-callback-listen-addr: %w", err)
	}
	defer listener.Close()
	nonce := rand.Text()
	authURL, _, err := acl.OIDCAuthURL(&api.ACLOIDCAuthURLParams{AuthMethod: method, RedirectURI: redirectURI, ClientNonce: nonce, Meta: meta}, options)
	if err != nil {
		return nil, err
	}
	parsed, err := url.Parse(authURL)
	if err != nil || !authmethod.IsWebURL(authURL) {
		return nil, fmt.Errorf("the agent returned the invalid login URL %q", authURL)
	}
	ui.Warn("Log in at your OIDC provider:\n\n    " + cli.Printable(authURL) + "\n")
	if !f.noBrowser {
		if err := openBrowser(authURL); err != nil {
			ui.Warn("Cannot start a browser (" + err.Error() + "). Open the URL yourself.")
		}
	}
	return awaitRedirect(ctx, listener, parsed.Query().Get("state"), func(state, code string) (*api.ACLToken, error) {
		token, _, err := acl.OIDCCallback(&api.ACLOIDCCallbackParams{AuthMethod: method, State: state, Code: code, ClientNonce: nonce}, options)
		return token, err
	})
}

// openListener returns the listener and its redirect URI, which keeps the flag's host name.
func (f *oidcLoginFlags) openListener() (net.Listener, string, error) {
	host, _, err := net.SplitHostPort(f.listen)
	if err != nil {
		return nil, "", err
	}
	listener, err := net.Listen("tcp", f.listen)
	if err != nil {
		return nil, "", err
	}
	port := strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)
	return listener, "http://" + net.JoinHostPort(host, port) + oidcCallbackPath, nil
}

// awaitRedirect serves the callback until a request with the login's state arrives, and shows the outcome in the browser.
func awaitRedirect(ctx context.Context, listener net.Listener, state string, redeem func(state, code string) (*api.ACLToken, error)) (*api.ACLToken, error) {
	redirects, outcome, finished := make(chan url.Values), make(chan string, 1), make(chan struct{})
	server := &http.Server{ReadHeaderTimeout: callbackTimeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		if r.URL.Path != oidcCallbackPath || query.Get("state") != state { // any web page can send a request to this port
			http.Error(w, "This request does not belong to the running `consul login`.", http.StatusNotFound)
			return
		}
		select {
		case redirects <- query:
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			_, _ = fmt.Fprintln(w, <-outcome) // the terminal also shows the outcome
		case <-finished:
			http.Error(w, "This login has already finished.", http.StatusGone)
		}
	})}
	go func() { _ = server.Serve(listener) }() // it returns at the shutdown
	defer func() {
		close(finished)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second) // browsers keep unused connections open
		defer cancel()
		_ = server.Shutdown(ctx)
	}()
	var query url.Values
	select {
	case query = <-redirects:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	token, err := redeemRedirect(query, redeem)
	if err != nil {
		outcome <- "The login failed: " + err.Error()
		return nil, err
	}
	outcome <- "You are logged in. Close this window and return to the terminal."
	return token, nil
}

func redeemRedirect(query url.Values, redeem func(state, code string) (*api.ACLToken, error)) (*api.ACLToken, error) {
	if reason := wire.ExplainOIDCRedirect(query); reason != "" {
		return nil, errors.New("the provider reported " + cli.Printable(reason))
	}
	return redeem(query.Get("state"), query.Get("code"))
}

// openBrowser opens a URL with $BROWSER, or else with the system's default browser.
func openBrowser(address string) error {
	args := strings.Fields(os.Getenv("BROWSER"))
	switch {
	case len(args) > 0:
	case runtime.GOOS == "darwin":
		args = []string{"open"}
	case runtime.GOOS == "windows":
		args = []string{"rundll32", "url.dll,FileProtocolHandler"}
	default:
		args = []string{"xdg-open"}
	}
	cmd := exec.Command(args[0], append(args[1:], address)...)
	if err := cmd.Start(); err != nil {
		return err
	}
	return cmd.Process.Release()
}
