package endpoint

import (
	"reflect"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestCacheKeysDiffer sets one field of each read's arguments at a time. Keys are equal only if CacheArgs are.
func TestCacheKeysDiffer(t *testing.T) {
	for _, method := range Methods {
		m, ok := method.(ReadMethod)
		if !ok {
			continue
		}
		seen := map[string]wire.Request{}
		for _, field := range reflect.VisibleFields(reflect.TypeOf(m.NewArgs()).Elem()) {
			args := m.NewArgs()
			switch v, err := reflect.ValueOf(args).Elem().FieldByIndexErr(field.Index); {
			case err != nil || !v.CanSet():
			case v.Kind() == reflect.String:
				v.SetString("x")
			case v.Kind() == reflect.Bool:
				v.SetBool(true)
			case v.CanInt():
				v.SetInt(1)
			case v.CanUint():
				v.SetUint(1)
			case v.Kind() == reflect.Pointer:
				v.Set(reflect.New(v.Type().Elem()))
			case v.Kind() == reflect.Slice:
				v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			}
			key, cached := CacheKey(m, args)
			plain, _ := CacheArgs(args)
			if other := seen[key]; cached && other != nil && !reflect.DeepEqual(other, plain) {
				t.Errorf("%s: %+v and %+v have the same key", m.Name(), other, plain)
			}
			seen[key] = plain
		}
	}
}

// TestCacheKeyIsShort checks that unset fields take no space: each request hashes the key, and each class of tokens stores it.
func TestCacheKeyIsShort(t *testing.T) {
	key, ok := CacheKey(&HealthServiceNodes, &wire.ServiceSpecificRequest{Datacenter: "dc1", ServiceName: "web"})
	if !ok || len(key) > 64 {
		t.Errorf("the key has %d bytes: %q", len(key), key)
	}
}
