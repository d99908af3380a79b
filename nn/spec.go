package nn

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"

	"convoy/internal/lists"
)

// layerSchemas lists the layers that a job file can have, in the order in which errors and
// docs name them. A new layer adds its line here.
var layerSchemas = []layerSchema{
	convSchema, linearSchema, maxPoolSchema, avgPoolSchema, globalAvgPoolSchema, lrnSchema, inceptionSchema, dropoutSchema,
	flattenSchema, reluSchema, sigmoidSchema, tanhSchema, scaledTanhSchema, subsampleSchema,
	batchNormSchema, groupNormSchema, geluSchema, siluSchema, leakyReLUSchema, relu6Schema, multiplySchema,
	blockSchema, residualSchema, widenSchema, denseBlockSchema, whitenSchema,
	hardSwishSchema, hardSigmoidSchema, squeezeExciteSchema, stochasticDepthSchema,
	layerNormSchema, layerScaleSchema, attentionSchema, positionEmbeddingSchema, tokenPoolSchema,
	standardizedLinearSchema,
	concatSchema, sliceSchema, channelShuffleSchema, gateSchema, channelDropoutSchema, unflattenSchema, offsetSchema,
	adaptiveAvgPoolSchema, adaptiveMaxPoolSchema, padSchema,
}

// A Spec is a layer as a job file writes it: a type, and attributes with names.
type Spec struct {
	Type       string
	Name       string      // see Named; "" if the layer has its number
	Meaning    string      // one line
	Attributes []Attribute // in the order in which a job file is written
	buildLayer func() Layer
}

// Layer returns the layer with the attributes' present values.
func (s *Spec) Layer() Layer {
	if s.Name != "" {
		return Named{s.Name, s.buildLayer()}
	}
	return s.buildLayer()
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
	return lists.Map(layerSchemas, func(f layerSchema) string { return f.typeName })
}

// NewSpec returns the Spec of a type of layer, with all settings 0, or nil if there
// is no such type.
func NewSpec(kind string) *Spec {
	for _, f := range layerSchemas {
		if f.typeName == kind {
			return f.specOf(nil)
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
	for _, f := range layerSchemas {
		given := f.specOf(named.Layer)
		if given == nil {
			continue
		}
		s := f.specOf(nil)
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

// A layerSchema is how a job file writes one type of layer.
type layerSchema struct {
	typeName string
	// specOf returns the Spec of a layer, or nil if the layer is of another type. No layer
	// stands for one with all settings 0.
	specOf func(l Layer) *Spec

	// The gradient test runs example on an input of shape in.
	exampleLayer   Layer
	exampleInShape Shape
}

// newLayerSchema declares how a job file writes layers of type L.
func newLayerSchema[L Layer](example L, in Shape, meaning string, attributes ...attributeSchema[L]) layerSchema {
	of := func(l Layer) *Spec {
		given, ok := l.(L)
		if !ok && l != nil {
			return nil
		}
		v := new(given)
		s := &Spec{Type: example.typeName(), Meaning: meaning, buildLayer: func() Layer { return *v }}
		s.Attributes = lists.Map(attributes, func(a attributeSchema[L]) Attribute { return a.bindToLayer(v) })
		return s
	}
	return layerSchema{typeName: example.typeName(), specOf: of, exampleLayer: example, exampleInShape: in}
}

// An attributeSchema is an Attribute of any layer of type L.
type attributeSchema[L Layer] struct {
	name, validValuesText, description, defaultFromAttribute string
	fieldPointer                                             func(*L) any
	validate                                                 func(*L) error
	setDefault                                               func(*L) // sets the default; nil if the attribute is required
	sidesPointer                                             func(*L) *Sides
	impliedDefault                                           string
}

func (a attributeSchema[L]) bindToLayer(l *L) Attribute {
	b := Attribute{Name: a.name, Meaning: a.description, Want: a.validValuesText, DefaultFrom: a.defaultFromAttribute, Implied: a.impliedDefault, Value: a.fieldPointer(l), Check: func() error { return a.validate(l) }}
	if a.sidesPointer != nil {
		b.HW = a.sidesPointer(l)
	}
	if a.setDefault != nil {
		b.Default = func() { a.setDefault(l) }
	}
	return b
}

// withDefault makes an attribute optional: unset sets its default.
func (a attributeSchema[L]) withDefault(setDefault func(*L)) attributeSchema[L] {
	a.setDefault = setDefault
	return a
}

// withZeroDefault makes an attribute optional with the default 0, false or none.
func (a attributeSchema[L]) withZeroDefault() attributeSchema[L] { return a.withDefault(func(*L) {}) }

// withImpliedDefault makes an attribute optional with a default that is never written. So a released type of
// layer can get the attribute, and its recipes and job files stay the same.
func (a attributeSchema[L]) withImpliedDefault(text string) attributeSchema[L] {
	given := a
	a.impliedDefault = text
	a.validate = func(l *L) error {
		if given.bindToLayer(l).IsZero() {
			return nil
		}
		return given.validate(l)
	}
	return a.withZeroDefault()
}

// Bounds of attributes. Recipes come over the network: within these bounds no size
// overflows an int, and bind checks the shapes that follow.
const (
	maxChannels   = 1 << 16
	maxWindowSize = 1 << 12 // of kernels, strides, paddings and dilations
)

// intAttribute is an attribute from low to high.
func intAttribute[L Layer](name string, low, high int, field func(*L) *int, meaning string) attributeSchema[L] {
	want := fmt.Sprintf("whole number from %d to %d", low, high)
	return attributeSchema[L]{name: name, validValuesText: want, description: meaning, fieldPointer: func(l *L) any { return field(l) }, validate: func(l *L) error {
		if v := *field(l); v < low || v > high {
			return fmt.Errorf("%d: want %d to %d", v, low, high)
		}
		return nil
	}}
}

// channelsAttribute is a number of channels.
func channelsAttribute[L Layer](name string, field func(*L) *int, meaning string) attributeSchema[L] {
	return intAttribute(name, 1, maxChannels, field, meaning)
}

// floatAttribute is a finite attribute for which fine holds; want says in words what fine
// asks for.
func floatAttribute[L Layer](name, want string, isValid func(float32) bool, field func(*L) *float32, meaning string) attributeSchema[L] {
	return attributeSchema[L]{name: name, validValuesText: "number, " + want, description: meaning, fieldPointer: func(l *L) any { return field(l) }, validate: func(l *L) error {
		if v := *field(l); !isValid(v) || math.IsInf(float64(v), 0) || math.IsNaN(float64(v)) {
			return fmt.Errorf("%v: want a finite number %s", v, want)
		}
		return nil
	}}
}

// boolAttribute is an optional attribute that is true or false. An Off is true by default.
func boolAttribute[L Layer, V bool | Off](name string, field func(*L) *V, meaning string) attributeSchema[L] {
	return uncheckedAttribute(name, "true or false", field, meaning).withZeroDefault()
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

// layersAttribute is an attribute that lists layers. They have checks of their own.
func layersAttribute[L Layer](name string, field func(*L) *Chain, meaning string) attributeSchema[L] {
	return uncheckedAttribute(name, "list of layers", field, meaning)
}

// uncheckedAttribute is an attribute that takes all values of its type.
func uncheckedAttribute[L Layer, V any](name, want string, field func(*L) *V, meaning string) attributeSchema[L] {
	return attributeSchema[L]{name: name, validValuesText: want, description: meaning, fieldPointer: func(l *L) any { return field(l) }, validate: func(*L) error { return nil }}
}
