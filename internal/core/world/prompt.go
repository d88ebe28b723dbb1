package world

// ServePromptly lets the requests of user code arrive at once, so that a pause lasts as long as its
// span. Call it before Run.
func (w *World) ServePromptly() { w.bubble.Prompt = true }
