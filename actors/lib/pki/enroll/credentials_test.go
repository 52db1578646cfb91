package enroll

import (
	"testing"
	"time"
)

func TestLeafCachesOnlyTheSignatureCheck(t *testing.T) {
	var own, other Credentials
	for _, c := range []*Credentials{&own, &other} {
		if err := c.Found(nil, nil, time.Now()); err != nil {
			t.Fatal(err)
		}
		c.Cert = own.Roots[0]
	}
	now := time.Now()
	leaf := own.Leaf(now)
	if leaf == nil || own.Leaf(now) != leaf {
		t.Fatal("the certificate was rejected, or verified twice")
	}
	if own.Leaf(leaf.NotAfter.Add(time.Second)) != nil {
		t.Error("an expired certificate was accepted")
	}
	if other.Leaf(now) != nil {
		t.Error("the certificate was accepted after the CA changed")
	}
	if own.Cert = other.Roots[0]; own.Leaf(now) != nil {
		t.Error("another CA's certificate was accepted")
	}
}
