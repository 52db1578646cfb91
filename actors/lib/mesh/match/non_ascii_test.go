package match

import (
	"strings"
	"testing"
)

func TestCheckCharacters(t *testing.T) {
	for regex, want := range map[string]string{
		`M[öü]ller`: "class or escape [öü]", `[^ö]`: "class", `\p{Greek}+`: `\p{Greek}`, `[\PL]`: "class", `M\xfcller`: `\xfc`, `\x{00fc}`: "escape", `\374`: "escape",
		`mü?`: "write (ü)", `\Qü\E{2}`: "write (ü)", `(?i)müller`: "(ü|Ü)", `(?si:ü)`: "ignores the case",
		`Müller`: "", `M(ö|ü)+ller`: "", `(?i)東京`: "", `(?s-i)ü`: "", `(?P<i>ü)`: "", `[^\x00-\x7f]+`: "", `\\p\\xfc[\\p]\x{7f}\177`: "", `\Q[ü]\E`: "", `.{4}`: "", ``: "",
	} {
		if err := CheckCharacters(regex); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", regex, err, want)
		}
	}
}
