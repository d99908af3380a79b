package nn

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"

	"convoy/internal/lists"
)

// forms lists the layers that a job file can have, in the order in which errors and
// docs name them. A new layer adds its line here.
var forms = []form{
	convForm, linearForm, maxPoolForm, avgPoolForm, globalAvgPoolForm, lrnForm, inceptionForm, dropoutForm,
	flattenForm, reluForm, sigmoidForm, tanhForm, scaledTanhForm, subsampleForm,
	batchNormForm, groupNormForm, geluForm, siluForm, leakyReLUForm, relu6Form, multiplyForm,
	blockForm, residualForm, widenForm, denseForm, whitenForm,
	hardSwishForm, hardSigmoidForm, squeezeExciteForm, stochasticDepthForm,
	layerNormForm, layerScaleForm, attentionForm, positionEmbeddingForm, tokenPoolForm,
	standardizedLinearForm,
	concatForm, sliceForm, channelShuffleForm, gateForm, channelDropoutForm, unflattenForm, offsetForm,
	adaptiveAvgPoolForm, adaptiveMaxPoolForm, padForm,
}

// A Spec is a layer as a job file writes it: a type, and attributes with names.
type Spec struct {
	Type       string
	Name       string      // see Named; "" if the layer has its number
	Meaning    string      // one line
	Attributes []Attribute // in the order in which a job file is written
	layer      func() Layer
}

// Layer returns the layer with the attributes' present values.
func (s *Spec) Layer() Layer {
	if s.Name != "" {
		return Named{s.Name, s.layer()}
	}
	return s.layer()
}

// An Attribute is one setting of a Spec's layer.
type Attribute struct {
	Name    string
	Meaning string // one line
	// Value points to the setting. It is an *int, a *float32, a *bool, an *Off or a *Chain,
	// or an encoding.TextUnmarshaler that is an encoding.TextMarshaler too.
	Value any
	// Want describes the valid values.
	Want string
	// Default sets Value if the job file leaves the attribute out. Call it after all
	// given attributes are set. It is nil if the attribute is required.
	Default func()
	// DefaultFrom names the attribute whose value Default copies, if any.
	DefaultFrom string
	// Check returns an error if Value is out of range. Its text follows the name, as
	// in "0: want 1 to 4096".
	Check func() error
	// HW is nil unless the attribute also takes [height, width]. Then Value is an *int, and
	// Sides and SetSides access both.
	HW *Sides
	// Implied is the default of an attribute that recipes and written job files have only with
	// another value, as a job file writes it. A zero Value stands for it. It is "" for other attributes.
	Implied string
}

// IsZero reports whether the setting is 0, false or none.
func (a Attribute) IsZero() bool {
	return reflect.ValueOf(a.Value).Elem().IsZero() && (a.HW == nil || *a.HW == Sides{})
}

// Types lists the types of layers that a job file can have.
func Types() []string {
	return lists.Map(forms, func(f form) string { return f.kind })
}

// NewSpec returns the Spec of a type of layer, with all settings 0, or nil if there
// is no such type.
func NewSpec(kind string) *Spec {
	for _, f := range forms {
		if f.kind == kind {
			return f.of(nil)
		}
	}
	return nil
}

// SpecOf returns the Spec of a layer. It returns nil if a job file has no such layer,
// or has no attribute for one of its settings.
func SpecOf(l Layer) *Spec {
	named, ok := l.(Named)
	if !ok {
		named.Layer = l
	}
	for _, f := range forms {
		given := f.of(named.Layer)
		if given == nil {
			continue
		}
		s := f.of(nil)
		s.Name = named.Name
		for i, a := range s.Attributes {
			reflect.ValueOf(a.Value).Elem().Set(reflect.ValueOf(given.Attributes[i].Value).Elem())
			if a.HW != nil {
				*a.HW = *given.Attributes[i].HW
			}
		}
		if reflect.DeepEqual(s.Layer(), l) {
			return s
		}
	}
	return nil
}

// A form is how a job file writes one type of layer.
type form struct {
	kind string
	// of returns the Spec of a layer, or nil if the layer is of another type. No layer
	// stands for one with all settings 0.
	of func(l Layer) *Spec

	// The gradient test runs example on an input of shape in.
	example Layer
	in      Shape
}

// newForm declares how a job file writes layers of type L.
func newForm[L Layer](example L, in Shape, meaning string, attributes ...attribute[L]) form {
	of := func(l Layer) *Spec {
		given, ok := l.(L)
		if !ok && l != nil {
			return nil
		}
		v := new(given)
		s := &Spec{Type: example.kind(), Meaning: meaning, layer: func() Layer { return *v }}
		s.Attributes = lists.Map(attributes, func(a attribute[L]) Attribute { return a.of(v) })
		return s
	}
	return form{kind: example.kind(), of: of, example: example, in: in}
}

// An attribute is an Attribute of any layer of type L.
type attribute[L Layer] struct {
	name, want, meaning, from string
	value                     func(*L) any
	check                     func(*L) error
	unset                     func(*L) // sets the default; nil if the attribute is required
	hw                        func(*L) *Sides
	implied                   string
}

func (a attribute[L]) of(l *L) Attribute {
	b := Attribute{Name: a.name, Meaning: a.meaning, Want: a.want, DefaultFrom: a.from, Implied: a.implied, Value: a.value(l), Check: func() error { return a.check(l) }}
	if a.hw != nil {
		b.HW = a.hw(l)
	}
	if a.unset != nil {
		b.Default = func() { a.unset(l) }
	}
	return b
}

// or makes an attribute optional: unset sets its default.
func (a attribute[L]) or(unset func(*L)) attribute[L] {
	a.unset = unset
	return a
}

// orZero makes an attribute optional with the default 0, false or none.
func (a attribute[L]) orZero() attribute[L] { return a.or(func(*L) {}) }

// implies makes an attribute optional with a default that is never written. So a released type of
// layer can get the attribute, and its recipes and job files stay the same.
func (a attribute[L]) implies(text string) attribute[L] {
	given := a
	a.implied = text
	a.check = func(l *L) error {
		if given.of(l).IsZero() {
			return nil
		}
		return given.check(l)
	}
	return a.orZero()
}

// Bounds of attributes. Recipes come over the network: within these bounds no size
// overflows an int, and bind checks the shapes that follow.
const (
	maxChannels = 1 << 16
	maxWindow   = 1 << 12 // of kernels, strides, paddings and dilations
)

// integer is an attribute from low to high.
func integer[L Layer](name string, low, high int, field func(*L) *int, meaning string) attribute[L] {
	want := fmt.Sprintf("whole number from %d to %d", low, high)
	return attribute[L]{name: name, want: want, meaning: meaning, value: func(l *L) any { return field(l) }, check: func(l *L) error {
		if v := *field(l); v < low || v > high {
			return fmt.Errorf("%d: want %d to %d", v, low, high)
		}
		return nil
	}}
}

// channels is a number of channels.
func channels[L Layer](name string, field func(*L) *int, meaning string) attribute[L] {
	return integer(name, 1, maxChannels, field, meaning)
}

// number is a finite attribute for which fine holds; want says in words what fine
// asks for.
func number[L Layer](name, want string, fine func(float32) bool, field func(*L) *float32, meaning string) attribute[L] {
	return attribute[L]{name: name, want: "number, " + want, meaning: meaning, value: func(l *L) any { return field(l) }, check: func(l *L) error {
		if v := *field(l); !fine(v) || math.IsInf(float64(v), 0) || math.IsNaN(float64(v)) {
			return fmt.Errorf("%v: want a finite number %s", v, want)
		}
		return nil
	}}
}

// truth is an optional attribute that is true or false. An Off is true by default.
func truth[L Layer, V bool | Off](name string, field func(*L) *V, meaning string) attribute[L] {
	return unchecked(name, "true or false", field, meaning).orZero()
}

// Off is the value of an attribute that is true unless it is switched off, as by bias: false.
// Its JSON is that of the attribute.
type Off bool

// MarshalJSON writes false if o is set.
func (o Off) MarshalJSON() ([]byte, error) { return json.Marshal(!bool(o)) }

// UnmarshalJSON reads the output of MarshalJSON.
func (o *Off) UnmarshalJSON(text []byte) error {
	on := true
	err := json.Unmarshal(text, &on)
	*o = Off(!on)
	return err
}

// layers is an attribute that lists layers. They have checks of their own.
func layers[L Layer](name string, field func(*L) *Chain, meaning string) attribute[L] {
	return unchecked(name, "list of layers", field, meaning)
}

// unchecked is an attribute that takes all values of its type.
func unchecked[L Layer, V any](name, want string, field func(*L) *V, meaning string) attribute[L] {
	return attribute[L]{name: name, want: want, meaning: meaning, value: func(l *L) any { return field(l) }, check: func(*L) error { return nil }}
}
