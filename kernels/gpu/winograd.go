package gpu

func winogradConstants() map[string]any { return nil }
