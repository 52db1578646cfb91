package cli

import (
	"fmt"
	"reflect"
)

// FormatFlag adds -format, with the values pretty and json. textOnly names the flags that cannot take effect with json; Parse rejects them.
func (c *Base) FormatFlag(textOnly ...string) {
	c.FormatFlagOf(Choice{Word: "pretty", Options: []string{"pretty", "json"}}, "pretty or json")
	c.textOnly = textOnly
}

// FormatFlagOf adds -format to a command whose other formats have different names.
func (c *Base) FormatFlagOf(formats Choice, description string) {
	c.Format = &formats
	c.Flags.Var(c.Format, "format", "output `FORMAT`: "+description)
}

// JSONOnlyFlag adds -format to a command that always prints JSON, so that scripts can pass the flag to every command.
func (c *Base) JSONOnlyFlag() {
	c.FormatFlagOf(Choice{Word: "json", Options: []string{"json"}}, "only json")
}

// WantsJSON reports whether the format is json.
func (c *Base) WantsJSON() bool { return c.Format != nil && c.Format.Word == "json" }

// Show prints the command's result: v if the format is json, and otherwise text, unless that is empty.
func (c *Base) Show(v any, text string) {
	if !c.ShowJSON(v) && text != "" {
		c.UI.Output(text)
	}
}

// ShowJSON prints v if the format is json, and reports whether it has. A nil slice is printed as [].
func (c *Base) ShowJSON(v any) bool {
	if !c.WantsJSON() {
		return false
	}
	if list := reflect.ValueOf(v); list.Kind() == reflect.Slice && list.IsNil() {
		v = []string{}
	}
	c.UI.Output(ToJSON(v))
	return true
}

// checkFormat returns an error if a flag that is set cannot take effect in the format.
func (c *Base) checkFormat() error {
	for _, name := range c.textOnly {
		if f := c.Flags.Lookup(name); c.WantsJSON() && f.Value.String() != f.DefValue {
			return fmt.Errorf("-%s cannot be combined with -format=json; omit one of them", name)
		}
	}
	return nil
}
