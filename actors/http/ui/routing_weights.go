package ui

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"
)

const splitterPath = "/v1/config/" + api.ServiceSplitter + "/"

// weightsForm edits the weights of a service's splitter.
type weightsForm struct {
	Version string
	Splits  []weightField
}

// weightField is named after its target, so that a typed weight keeps its target if another client reorders the splits.
type weightField struct {
	Field, Title, Weight string
	Subset               string // empty: the split does not lead to one of the service's own subsets
}

func newWeightsForm(e *api.ServiceSplitterConfigEntry) *weightsForm {
	form := &weightsForm{Version: version(e.ModifyIndex)}
	for _, s := range e.Splits {
		t := target{Service: cmp.Or(s.Service, e.Name), ServiceSubset: s.ServiceSubset}
		field := weightField{Field: "weight-" + path.Join(url.PathEscape(t.Service), t.ServiceSubset), Title: t.title(e.Name), Weight: fmt.Sprint(s.Weight)}
		for slices.ContainsFunc(form.Splits, func(f weightField) bool { return f.Field == field.Field }) {
			field.Field += "+" // splits with different headers may have the same target
		}
		if t.Service == e.Name {
			field.Subset = s.ServiceSubset
		}
		form.Splits = append(form.Splits, field)
	}
	return form
}

// String formats the weights: "90 % v4, 10 % v3".
func (f *weightsForm) String() string {
	var all []string
	for _, s := range f.Splits {
		all = append(all, s.Weight+" % "+s.Title)
	}
	return strings.Join(all, ", ")
}

// IsCanary reports whether the splitter divides the traffic only between the service's own subsets.
func (f *weightsForm) IsCanary() bool {
	return f != nil && !slices.ContainsFunc(f.Splits, func(s weightField) bool { return s.Subset == "" })
}

// weights returns the form for the splitter of a service, or nil if it has none.
func (r *pageRequest) weights(service string) *weightsForm {
	e := new(api.ServiceSplitterConfigEntry)
	if r.read(e, splitterPath, service) != nil || len(e.Splits) < 2 {
		return nil
	}
	return newWeightsForm(e)
}

// saveWeights updates a splitter's weights, and preserves its other fields.
func saveWeights(r *pageRequest) (string, error) {
	name, e := r.Part("name"), new(api.ServiceSplitterConfigEntry)
	if err := r.current(e, splitterPath, name); err != nil {
		return "", err
	}
	was := newWeightsForm(e)
	if err := r.checkVersion(was.Version, "The splitter has changed since you opened it.", was.String()); err != nil {
		return "", err
	}
	sum := 0.0
	for i, s := range was.Splits {
		weight, err := strconv.ParseFloat(strings.TrimSpace(r.http.PostFormValue(s.Field)), 32)
		if err != nil || !(weight >= 0 && weight <= 100) {
			return "", &Problem{Status: http.StatusBadRequest, Title: "The weight of " + s.Title + " is not a number from 0 to 100", Text: "Nothing was saved."}
		}
		e.Splits[i].Weight, sum = float32(weight), sum+math.Round(weight*100)
	}
	if sum != 100*100 {
		return "", &Problem{Status: http.StatusBadRequest, Title: fmt.Sprintf("The weights add up to %v %%", sum/100), Text: "They must add up to 100 %. Nothing was saved."}
	}
	weights := newWeightsForm(e).String()
	after := r.proposedEntries().with(api.ServiceSplitter, name, e).forecast(name)
	if (after.Doubtful || !usesSplitter(after.routes, name)) && r.http.PostForm.Get("confirm") != weights {
		r.http.PostForm.Set("confirm", weights)
		return "", &Problem{Status: http.StatusConflict, Title: "Check the effect of these weights", Text: after.Text, Remedy: "Nothing was saved. To use these weights anyway, save them again."}
	}
	saved, err := r.putEntry(api.ServiceSplitter, name, was.Version, e)
	if err != nil {
		return "", refused(err, "The weights were not saved")
	}
	if !saved {
		return "", r.changedEntry(api.ServiceSplitter, name)
	}
	r.done("Saved the weights: " + weights)
	return r.With("", ""), nil
}
