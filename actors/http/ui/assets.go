package ui

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"net/http"
	"path"
	"sync"
)

//go:embed assets
var assetFiles embed.FS

// assets are the style sheet, the script and the icon, by name.
var assets = sync.OnceValue(func() map[string]asset {
	entries, err := assetFiles.ReadDir("assets")
	if err != nil {
		panic(err) // they are part of the program
	}
	all := map[string]asset{}
	for _, e := range entries {
		text, err := assetFiles.ReadFile("assets/" + e.Name())
		if err != nil {
			panic(err)
		}
		sum := sha256.Sum256(text)
		all[e.Name()] = asset{text, hex.EncodeToString(sum[:6])}
	}
	return all
})

var contentTypes = map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}

type asset struct {
	text    []byte
	version string // changes with the text
}

// Asset returns the address of a file. It changes with the file, so that browsers can keep the file for
// ever.
func (r *pageRequest) Asset(name string) string { return r.Own(name) + "?v=" + assets()[name].version }

func serveAsset(w http.ResponseWriter, hr *http.Request, name string) {
	a, ok := assets()[name]
	if !ok {
		http.Error(w, "No such file: "+name, http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", contentTypes[path.Ext(name)])
	if hr.URL.Query().Get("v") == a.version {
		w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	_, _ = w.Write(a.text) // the browser may have gone
}
