package operator

import (
	"strings"
	"testing"
)

func TestTop(t *testing.T) {
	answers := map[string]string{"GET /v1/operator/top": `{"WindowSeconds":42,
		"Tokens":[{"Name":"a1","Description":"batch\u001b[2J","Requests":9,"Rejected":2,"Bytes":500,"Cost":25000}],
		"Agents":[{"Name":"s1","Leader":true},{"Name":"s\n2","Error":"no response"}],
		"Storage":{"Server":"s1","StateBytes":900,"Prefixes":[{"Name":"a\n/","Bytes":7,"Count":1}],
			"Quotas":[{"Kind":"kv","Name":"a","Bytes":7,"Count":1,"MaxCount":4}]}}`}
	for flag, want := range map[string]string{
		"-format=json": `"Cost": 25000`,
		"-format=pretty": `Requests in the last 42s at s1 (leader)

Token  Cost   Requests  Rejected  Traffic  Description
a1     25 ms  9         2         500 B    batch\x1b[2J

Stored data at s1: 900 B

Prefix  Size  Keys
a\n/    7 B   1

Quota   Used  Size  Count
kv "a"  25%   7 B   1 of 4
`,
	} {
		status, stdout, stderr, _ := runOperator(t, "operator top "+flag, answers)
		if status != 0 || !strings.Contains(stdout, want) || !strings.Contains(stderr, `server s\n2 are not included: no response`) {
			t.Errorf("%s: status %d\n%s%s", flag, status, stdout, stderr)
		}
	}
}
