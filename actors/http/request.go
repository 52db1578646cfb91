package http

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"reflect"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/rules/unknownfield"
	"github.com/actor-consul/consul/messages/wire"
)

// request is an HTTP request with its parsed parts.
type request struct {
	*http.Request
	api           *api
	out           *writer
	pathSuffix    string     // the path after that of the route: a/b for /v1/kv/a/b
	onlySlashes   bool       // the client sent nothing but slashes after the route, and pathSuffix is empty
	query         url.Values // set by parse
	body          []byte     // set by readBody
	route         *route     // set by setPath
	start         time.Time
	accessor      string // of the client's token, for the audit log
	needsAccessor bool   // the request is parsed, and the auditor has not resolved its token yet
	memory        memory.Account
	address       netip.Addr     // set by identify
	owner         string         // the accessor ID for fair shares, which may be out of date; set by identify
	newToken      string         // the secret, if identify has left the owner to identifyLate
	share         *fair.Request  // set by beginShare
	warnings      []fieldWarning // about the body; see withWarnings
	objects       []audited      // for the audit log; see audit

	tokenChecked, tokenDeleted bool // set by confirmed
	withoutToken, onlyReads    bool // for recordedObjects
}

// Context returns the context of the request, with its memory.Account.
func (r *request) Context() context.Context { return memory.With(r.Request.Context(), &r.memory) }

// openAccount returns a new memory.Account for the client.
func (r *request) openAccount() memory.Account {
	account := r.api.cfg.Memory.Open(r.address)
	if r.share != nil {
		account.Assign(r.share)
	}
	return account
}

// maxParams limits the parameters of a request, equal names included. Some handlers look for each
// ?tag, ?node-meta or ?name in many services.
const maxParams = 256

// parse reads the query string, and checks the parameters that are true or false.
func (r *request) parse() error {
	if r.URL.RawQuery == "" {
		return nil
	}
	if n := strings.Count(r.URL.RawQuery, "&") + 1; n > maxParams {
		return overLimit("http_parameters", fmt.Sprintf("the request has %d parameters, the limit is %d", n, maxParams))
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return newError(http.StatusBadRequest, "cannot parse the query string: "+err.Error())
	}
	r.query = query
	return r.checkFlags()
}

// setPath sets the path of the route and what follows it. The URL gets the same path, so that a
// check of its start, such as that of http_config.block_endpoints, also holds for /v1//session.
func (r *request) setPath(rt *route, suffix string) {
	r.route, r.pathSuffix = rt, suffix
	r.onlySlashes = suffix == "" && strings.HasSuffix(r.URL.Path, "//")
	if rest, ok := strings.CutPrefix(r.URL.Path, rt.path); !ok || rest != suffix {
		u := *r.URL
		u.Path, u.RawPath = rt.path+suffix, ""
		r.URL = &u
	}
}

// has reports whether the query string has a parameter, with or without a value.
func (r *request) has(name string) bool { return r.query.Has(name) }

// param returns the first value of a parameter.
func (r *request) param(name string) string { return r.query.Get(name) }

// header returns the first value of a header. The name must be canonical, which saves most of the cost of Header.Get.
func (r *request) header(name string) string {
	if values := r.Header[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// token returns the ACL token of the request. It is a secret and must not be logged.
func (r *request) token() string {
	if token := r.param("token"); token != "" {
		return token
	}
	return r.tokenOfHeaders()
}

func (r *request) tokenOfHeaders() string {
	if token := r.header("X-Consul-Token"); token != "" {
		return token
	}
	// A bearer token has no spaces (RFC 6750), so it ends at the first one.
	fields := strings.Fields(r.header("Authorization"))
	if len(fields) > 1 && strings.EqualFold(fields[0], "bearer") {
		return fields[1]
	}
	return ""
}

// readBody reads the body, unless the limit is 0. It returns an error if the body is longer than
// the limit, and stores nothing if the Content-Length header shows that. key is the
// configuration key of the limit, for the error.
func (r *request) readBody(limit int64, key string) error {
	if limit == 0 && r.Method == http.MethodGet && r.ContentLength != 0 {
		// net/http notices a client's disconnect only after the end of the body, and a blocking query must end with its client.
		_, _ = io.CopyN(io.Discard, r.Body, memory.Free)
	}
	if limit == 0 || r.Body == nil {
		return nil
	}
	if r.ContentLength > limit {
		return tooLarge(r.ContentLength, limit, key)
	}
	size := r.ContentLength
	if size < 0 { // not known
		size = limit
	}
	if err := r.memory.Take(r.Context(), size); err != nil {
		return err
	}
	control := http.NewResponseController(r.out)
	_ = control.SetReadDeadline(time.Now().Add(r.api.cfg.Limits.BodyTimeout)) // tests have no connection to set it on
	body := bytes.NewBuffer(make([]byte, 0, max(r.ContentLength, 0)+bytes.MinRead))
	if _, err := body.ReadFrom(io.LimitReader(r.Body, limit+1)); err != nil {
		return incompleteBody(err)
	}
	if int64(body.Len()) > limit {
		return tooLarge(limit+1, limit, key) // the real size is not known, but at least this
	}
	_ = control.SetReadDeadline(time.Time{}) // only now; see limitUnreadBody
	r.body = body.Bytes()
	return nil
}

func incompleteBody(cause error) error {
	return newError(http.StatusBadRequest, "the body is incomplete: "+cause.Error())
}

// limitUnreadBody sets a read deadline for an HTTP/1 request with a body. net/http reads the rest of a body before it sends the
// response, so the deadline must stay until the body is complete, even if the request is rejected. net/http then clears it.
func limitUnreadBody(w http.ResponseWriter, r *http.Request, timeout time.Duration) {
	if r.ContentLength != 0 && r.ProtoMajor == 1 {
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(timeout)) // tests have no connection to set it on
	}
}

// decode reads the body as JSON. Unknown fields are an error.
func (r *request) decode(into any) error { return r.decodeWithPrefix("Request decode failed", into) }

// decodeWithPrefix is decode with another start of the error text.
func (r *request) decodeWithPrefix(prefix string, into any) error {
	if err := r.unmarshal(prefix, into); err != nil {
		return err
	}
	return refuseUnknown(prefix, unknownfield.Find(r.body, reflect.TypeOf(into)))
}

// unmarshal reads the body as JSON and ignores unknown fields. prefix begins the text of an error.
func (r *request) unmarshal(prefix string, into any) (err error) {
	canceled := r.share.Run(r.Request.Context(), func() {
		if err = checkShape(prefix, r.body); err != nil {
			return
		}
		err = decodeFirst(r.body, into)
		if err = cmp.Or(err, wire.CheckTenancy(into, reflect.TypeFor[peeringRequest]())); err != nil { // peeringBody has Consul's text
			err = newError(http.StatusBadRequest, prefix+": "+err.Error())
		}
	})
	return cmp.Or(canceled, err)
}

// decodeFirst decodes the first JSON value of a body, and ignores the rest, as Consul does. Only json.Decoder can do that, but it
// copies the body. json.Unmarshal checks the syntax before it stores anything, so it can be tried first.
func decodeFirst(body []byte, into any) error {
	err := json.Unmarshal(body, into)
	if _, invalid := errors.AsType[*json.SyntaxError](err); invalid {
		return json.NewDecoder(bytes.NewReader(body)).Decode(into)
	}
	return err
}
