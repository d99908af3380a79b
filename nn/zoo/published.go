package zoo

// DefaultPretrained is the model of a job that asks for pretrained weights and names no model.
const DefaultPretrained = "resnet18"

// Pin identifies the weights on Hugging Face that model.pretrained takes.
type Pin struct {
	Repository, Commit string
	SHA256             string // of model.safetensors; it decides, whichever server sends the file
	Licence            string // as the model card states it
}

// Address returns the pin as a value of model.weights.
func (p Pin) Address() string { return p.Repository + "@" + p.Commit }

// published adds to a model what it is called in a config.json, and its pinned weights.
func (m Model) published(timm, transformers string, pin Pin) Model {
	m.Names.Timm, m.Names.Transformers, m.Pretrained = timm, transformers, pin
	return m
}

// Scales are sizes within a pretrained network, from which job/rules_scaled.go derives the rates of
// fine-tuning. Adam's steps have the same size whatever the weights and the features are.
type Scales struct {
	// Features is the mean Euclidean norm of the head's input for photos of 224 pixels, and
	// SmallFeatures for photos of 64. ResNet-18 has 7.5 and 14.
	Features, SmallFeatures float64
	// Sensitivity is how much a step of Adam in the backbone changes the loss, as a multiple of
	// ResNet-18's. It is the sum of the gradient's absolute values, with given statistics, photos of
	// 128 pixels and a random head whose logits have the same size.
	Sensitivity float64
}
