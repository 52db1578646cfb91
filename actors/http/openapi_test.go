package http

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/http/openapi"
	"github.com/actor-consul/consul/actors/http/openapi/openapitest"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/wire"
)

var loadOpenAPI = sync.OnceValues(func() (*openapitest.Validator, error) {
	a := &api{routes: newRouteTable(routes(Config{})), cfg: Config{Facts: Facts{OwnVersion: "0.1.0"}}}
	e := a.encodeOpenAPI()
	if e.err != nil {
		return nil, e.err
	}
	return openapitest.New(e.body)
})

func openAPIValidator(t *testing.T) *openapitest.Validator {
	t.Helper()
	v, err := loadOpenAPI()
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func allOperations() (all []openapi.Operation) {
	for _, g := range apiGroups() {
		all = append(all, g.Operations...)
	}
	return all
}

// checkAgainstOpenAPI validates a response from the golden tests. Some of their requests are invalid on purpose, and match no operation.
func checkAgainstOpenAPI(t *testing.T, method, target string, got *httptest.ResponseRecorder) {
	t.Helper()
	e, err := openAPIValidator(t).Match(httptest.NewRequest(method, target, nil))
	if err == nil {
		err = e.CheckResponse(got.Code, got.Header(), got.Body.Bytes())
	}
	outsideAPI := got.Code != http.StatusOK || method == http.MethodOptions || !strings.HasPrefix(target, "/v1/")
	if err != nil && (!outsideAPI || !errors.Is(err, openapitest.ErrNoOperation)) {
		t.Errorf("the OpenAPI document does not describe the response: %v", err)
	}
}

func TestOpenAPIIsServedAndValid(t *testing.T) {
	got := call(newTestAgent(t).api(t), "GET", "/v1/openapi.json", "")
	if got.Code != http.StatusOK || got.Header().Get("Content-Type") != typeJSON {
		t.Fatal(statusAndBody(got))
	}
	if _, err := openapitest.New(got.Body.Bytes()); err != nil {
		t.Error(err)
	}
}

// TestOpenAPINullIsAnAlternative checks a rule of OpenAPI 3.0.3 that the validator is lenient about: nullable does not apply to a $ref.
func TestOpenAPINullIsAnAlternative(t *testing.T) {
	var doc struct {
		Components struct{ Schemas map[string]openapi.Schema }
	}
	if err := json.Unmarshal(call(newTestAgent(t).api(t), "GET", "/v1/openapi.json", "").Body.Bytes(), &doc); err != nil {
		t.Fatal(err)
	}
	checked := 0
	for name, schema := range doc.Components.Schemas {
		for field, s := range schema.Properties {
			if !s.Nullable || s.Type != "" || s.Ref == "" && s.OneOf == nil && s.AnyOf == nil {
				continue
			}
			checked++
			if !slices.ContainsFunc(s.AnyOf, func(s *openapi.Schema) bool { return s.Nullable && s.Type != "" }) {
				t.Errorf("%s.%s is nullable, but no alternative allows null", name, field)
			}
		}
	}
	if checked == 0 {
		t.Error("no field is a nullable reference")
	}
}

func TestOpenAPIMustMatchTheRoutes(t *testing.T) {
	table := newRouteTable(append(routes(Config{}), at("/v1/new", get(index))))
	groups := append(apiGroups(), openapi.Group{Operations: []openapi.Operation{{Request: "POST /v1/kv/{key}"}}})
	const want = "operation POST /v1/kv/{key} has no route\nroute GET /v1/new has no operation: add one to apiGroups"
	if err := table.checkDescribed(groups); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestOpenAPIValidationIsStrict(t *testing.T) {
	e, err := openAPIValidator(t).Match(httptest.NewRequest("GET", "/v1/session/locks", nil))
	if err != nil {
		t.Fatal(err)
	}
	for body, valid := range map[string]bool{
		`[{"Key":"k","Session":"s","LockIndex":1}]`:         true,
		`[{"Key":"k","Session":"s","LockIndex":1,"New":1}]`: false,
		`[{"Key":"k","Session":"s","LockIndex":"1"}]`:       false,
		`[{"Key":"k","Session":"s"}]`:                       false,
		`null`:                                              false,
	} {
		if err := e.CheckResponse(http.StatusOK, http.Header{"Content-Type": {typeJSON}}, []byte(body)); (err == nil) != valid {
			t.Errorf("%s: %v", body, err)
		}
	}
}

// TestOpenAPIPermissions compares the document with the manual's table, which the supervisor's tests derive from the checks that each
// route performs.
func TestOpenAPIPermissions(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/http-api.md")
	if err != nil {
		t.Fatal(err)
	}
	table, documented := newRouteTable(routes(Config{})), map[string]string{}
	for _, op := range allOperations() {
		if rt, v := table.serving(op); v != nil {
			documented[v.method+" "+rt.path] += op.Permission + " "
		}
	}
	_, rows, _ := strings.Cut(string(page), "| Request | Permission |")
	for route, have := range documented {
		row := regexp.MustCompile("`" + regexp.QuoteMeta(route) + "…?`[^|]*(.*)").FindStringSubmatch(rows)
		if row == nil {
			t.Errorf("the manual has no row for %s", route)
			continue
		}
		for _, want := range regexp.MustCompile(`\w+:\w+|none|filtered`).FindAllString(row[1], -1) {
			if !strings.Contains(have, want) {
				t.Errorf("%s: the permission %q lacks %q", route, have, want)
			}
		}
	}
}

// TestOpenAPISchemasCoverEveryField encodes each response type with all fields set, including those that real traffic leaves empty.
func TestOpenAPISchemasCoverEveryField(t *testing.T) {
	check := func(request string, value any) {
		method, template, _ := strings.Cut(request, " ")
		e, err := openAPIValidator(t).Match(httptest.NewRequest(method, template, nil))
		body, errJSON := json.Marshal(value)
		if err = errors.Join(err, errJSON); err == nil {
			err = e.CheckResponse(http.StatusOK, http.Header{"Content-Type": {typeJSON}}, body)
		}
		if err != nil {
			t.Errorf("%s: %T: %v", request, value, err)
		}
	}
	for _, op := range allOperations() {
		for _, form := range op.Response {
			if form.Type != nil && !strings.HasPrefix(op.Request, "GET /v1/config/") {
				value := reflect.New(form.Type)
				fillFields(value.Elem(), map[reflect.Type]bool{})
				check(op.Request, value.Interface())
			}
		}
	}
	for _, kind := range configentry.ReadableKinds {
		entry, err := wire.NewConfigEntry(kind, "name")
		if err != nil {
			t.Fatal(err)
		}
		check("GET /v1/config/kind/name", configentry.Render(entry))
		if _, opaque := entry.(*wire.OpaqueConfigEntry); !opaque {
			fields := reflect.ValueOf(entry).Elem()
			fillFields(fields, map[reflect.Type]bool{})
			if f := fields.FieldByName("Kind"); f.IsValid() {
				f.SetString(kind)
			}
			check("GET /v1/config/kind/name", configentry.Render(entry))
		}
	}
}

// fillFields sets everything in a value to something other than zero. It stops where a type contains itself.
func fillFields(v reflect.Value, enclosing map[reflect.Type]bool) {
	t := v.Type()
	if enclosing[t] {
		return
	}
	enclosing[t] = true
	defer delete(enclosing, t)
	switch {
	case t == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(1, 0).UTC()))
	case t == reflect.TypeFor[json.RawMessage]():
		v.SetBytes([]byte(`{"x":1}`))
	case t.Kind() == reflect.Struct:
		for f, value := range v.Fields() {
			if f.IsExported() {
				fillFields(value, enclosing)
			}
		}
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		fillFields(v.Elem(), enclosing)
	case t.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(t, 1, 1))
		fillFields(v.Index(0), enclosing)
	case t.Kind() == reflect.Map:
		key, element := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
		fillFields(key, enclosing)
		fillFields(element, enclosing)
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(key, element)
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case t.Kind() == reflect.String:
		v.SetString("x")
	case reflect.TypeFor[int]().ConvertibleTo(t):
		v.Set(reflect.ValueOf(1).Convert(t))
	}
}
