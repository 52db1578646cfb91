package rehearsal

import (
	"bytes"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/migration"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

type object = map[string]any

// proxy changes an agent's responses. All fields are optional.
type proxy struct {
	intercept     func(w http.ResponseWriter, r *http.Request) (done bool)
	editObject    func(path string, o object) // is called for every object in a response, at any depth
	editRecord    func(t wire.MessageType, record []byte) []byte
	moreRecords   []byte
	afterSnapshot func()
	socket        string // listen on this unix socket
}

// start returns the proxy's URL.
func (p proxy) start(t *testing.T, a *agenttest.Agent) string {
	t.Helper()
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: a.HTTPAddr})
	forward.ModifyResponse = func(response *http.Response) error {
		if response.StatusCode != http.StatusOK {
			return nil
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		switch path := response.Request.URL.Path; {
		case err != nil:
		case path == "/v1/snapshot":
			body, err = p.editSnapshot(body)
		case p.editObject != nil:
			body, err = editJSON(body, func(o object) { p.editObject(path, o) })
		}
		response.Header.Del("Content-Length")
		response.Body = io.NopCloser(bytes.NewReader(body))
		return err
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			t.Errorf("%s %s is not a read", r.Method, r.URL)
		}
		r.Host = a.HTTPAddr
		r.Header.Del("Accept-Encoding")
		if p.intercept == nil || !p.intercept(w, r) {
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	if p.socket == "" {
		server.Start()
		return server.URL
	}
	listener, err := net.Listen("unix", p.socket)
	agenttest.Check(t, err)
	server.Listener.Close()
	server.Listener = listener
	server.Start()
	return "unix://" + p.socket
}

func editJSON(text []byte, edit func(object)) ([]byte, error) {
	var value any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		return nil, err
	}
	eachObject(value, edit)
	return json.Marshal(value)
}

func eachObject(value any, edit func(object)) {
	switch v := value.(type) {
	case []any:
		for _, element := range v {
			eachObject(element, edit)
		}
	case object:
		for _, field := range v {
			eachObject(field, edit)
		}
		edit(v)
	}
}

func (p proxy) editSnapshot(archived []byte) ([]byte, error) {
	if p.afterSnapshot != nil {
		p.afterSnapshot()
	}
	var state, edited bytes.Buffer
	meta, err := archive.Read(bytes.NewReader(archived), &state, archive.Limits{})
	if err != nil {
		return nil, err
	}
	header, _ := wire.ValueSize(state.Bytes())
	records := bytes.Clone(state.Bytes()[:header])
	err = migration.EachRecord(&state, func(t wire.MessageType, record []byte) error {
		if p.editRecord != nil {
			record = p.editRecord(t, record)
		}
		if record != nil {
			records = append(append(records, byte(t)), record...)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	records = append(records, p.moreRecords...)
	meta.Size = int64(len(records))
	err = archive.Write(&edited, meta, bytes.NewReader(records))
	return edited.Bytes(), err
}

func encode(values ...any) []byte {
	var b bytes.Buffer
	for _, v := range values {
		if err := wire.NewEncoder(&b).Encode(v); err != nil {
			panic(err)
		}
	}
	return b.Bytes()
}

func decode[T any](data []byte) (value T) {
	if err := wire.Decode(data, len(data), &value); err != nil {
		panic(err)
	}
	return value
}

// additions lists the fields of the imitated Consul. Each is added to the objects whose field "when" equals "is".
var additions = []struct {
	when, is, field string
	value           any
}{
	// The Go client gained these after Consul 1.19. Only AI is not implemented.
	{"ID", "web-1", "Ports", []any{object{"Name": "http", "Port": 80, "Default": true}}},
	{"ID", "web-1", "AI", object{"Role": "mcp-server"}},
	{"DestinationType", "service", "DestinationPort", "sql"},
	{"HTTP", "http://192.0.2.1/", "SessionName", "leader"},
	{"AccessorID", "aaaaaaaa-0000-4000-8000-000000000001", "Name", "named"},
	{"DisplayName", "CI", "TokenNameFormat", "ci"},
	{"Protocol", "http", "MaxRequestHeadersKB", 96},
	{"Name", "h", "IgnoreCase", true},

	// These are invented.
	{"Key", "app/password", "Owner", "secret-value"},
	{"Key", "app/empty", "Unused", object{"Count": 0, "List": []any{}}},
	{"Name", "leader", "Priority", 3},
	{"DestinationName", "db", "Hedge", object{"After": 5}},
	{"AccessorID", "aaaaaaaa-0000-4000-8000-000000000001", "BoundCIDRs", []any{"10.0.0.0/8"}},
	{"PrefixRewrite", "/", "Mirror", "shadow"},
}

func addFields(o object) {
	for _, a := range additions {
		_, isEntry := o["MaxInboundConnections"]
		_, isMatch := o["Present"]
		_, isIntention := o["SourceName"]
		fits := map[string]bool{"MaxRequestHeadersKB": isEntry, "IgnoreCase": isMatch && o["Present"] == true, "Hedge": !isIntention}
		if ok, limited := fits[a.field]; o[a.when] == a.is && (ok || !limited) {
			o[a.field] = a.value
		}
	}
}

// newerConsul imitates a Consul with more fields, a config entry kind and a record type.
func newerConsul() proxy {
	entry := encode("ai-gateway", object{"Op": "upsert", "Entry": object{"Kind": "ai-gateway", "Name": "llm\x1b[2J", "APIKey": "secret-value"}})
	return proxy{
		editObject: func(path string, o object) {
			addFields(o)
			if _, isRoot := o["RootCert"]; isRoot {
				o["DaysRemaining"] = 3650
			}
			if _, isPeering := o["StreamStatus"]; isPeering && path == "/v1/peerings" {
				o["Quota"] = 7
			}
		},
		editRecord:  addRecordFields,
		moreRecords: bytes.Join([][]byte{{byte(wire.ConfigEntryRequestType)}, encode(entry), {60}, encode(object{"Name": "secret-value"})}, nil),
	}
}

func addRecordFields(t wire.MessageType, record []byte) []byte {
	edit := func(data []byte) []byte {
		value := decode[any](data)
		eachObject(value, addFields)
		return encode(value)
	}
	switch t {
	case wire.KVSRequestType, wire.RegisterRequestType, wire.SessionRequestType, wire.ACLTokenSetRequestType, wire.ACLAuthMethodSetRequestType:
		return edit(record)
	case wire.PeeringWriteType:
		return encode(protowire.AppendVarint(protowire.AppendTag(decode[[]byte](record), 40, protowire.VarintType), 7))
	case wire.ConfigEntryRequestType:
		packed := decode[[]byte](record)
		if size, _ := wire.ValueSize(packed); strings.HasPrefix(decode[string](packed[:size]), "service-") {
			return encode(append(packed[:size:size], edit(packed[size:])...))
		}
	}
	return record
}
