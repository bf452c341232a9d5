// A node that puts a named value in a named place. `value_cases.py` has the expected answers.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"math"
	"math/big"
	"os"
	"sync"
	"time"
)

type entry struct {
	sync.Mutex
	Term   int
	Cache  int `json:"-"`
	hidden int
}

type left struct{ ID int }
type right struct{ ID int }

type volatile struct {
	View, Ops string
	Value     any
	Typed     uint64
}

func main() {
	n := NewNode[any, volatile]()
	values := map[string]func() any{
		"plain":         func() any { return Body{"a": []any{1, 0.5, "é😀", nil, true}} },
		"true":          func() any { return nil },
		"reason":        func() any { return errors.New("a reason") },
		"exception":     func() any { panic("it broke") },
		"nil_panic":     func() any { panic(nil) },
		"assertion":     func() any { n.Assert(false, "too large"); return nil },
		"choice":        func() any { return n.Choose(2) },
		"time":          func() any { return n.Now() },
		"nan":           func() any { return math.NaN() },
		"channel":       func() any { return make(chan int) },
		"zero_fields":   func() any { return &entry{Term: 1, Cache: 2} },
		"unexported":    func() any { return []*entry{{hidden: 1}} },
		"embedded":      func() any { return struct{ *left }{&left{1}} },
		"invalid_text":  func() any { return Body{"b": "\xfe", "a": "\xff"} },
		"invalid_key":   func() any { return map[string]int{"\xff": 1} },
		"invalid_timer": func() any { n.OnTimer("\xff", nil); return nil },
		"marshalers":    func() any { return []any{time.Unix(0, 0).UTC(), big.NewInt(7), []byte{255}} },
		"large":         func() any { return []int64{1<<53 + 1} },
		"large_raw":     func() any { return json.RawMessage(`["9007199254740995",9007199254740993]`) },
		"large_typed":   func() any { n.Volatile.Typed = math.MaxUint64; return 1 },
		"nested_nil":    func() any { return new(*int) },
		"same_key": func() any {
			return struct {
				left
				right
			}{left{1}, right{2}}
		},
	}
	expire := func() { n.Durable = nil }
	background := map[string]func(){
		"cancelled": func() { time.AfterFunc(time.Hour, expire).Stop() },
		"joined": func() {
			done := make(chan bool)
			go func() { expire(); done <- true }()
			<-done
		},
		"log": func() { log.Print("a record") },
		"interrupted": func() {
			timer := time.AfterFunc(time.Hour, expire)
			n.Choose(2)
			timer.Stop()
		},
		"context":      func() { _, cancel := context.WithTimeout(context.Background(), time.Hour); cancel() },
		"timer":        func() { time.AfterFunc(time.Hour, expire) },
		"thread":       func() { go func() { time.Sleep(time.Hour); expire() }() },
		"short_thread": func() { go expire() },
	}
	observe := func(name string) any {
		if name == "" {
			return nil
		}
		return values[name]()
	}
	verdict := func(views []json.RawMessage) error {
		err, _ := observe(mustUnmarshal[string](views[0])).(error)
		return err
	}

	n.View(func() any { return observe(n.Volatile.View) })
	n.Ops(func() []Body { return []Body{{"value": observe(n.Volatile.Ops)}} })
	n.Invariant("named", verdict)
	n.HistoryInvariant("named_history", func(_ []Operation, views []json.RawMessage) error { return verdict(views) })

	n.Handle("put", func(msg Message) error {
		switch body := mustUnmarshal[struct{ Place, Name string }](msg.Body); body.Place {
		case "view":
			n.Volatile.View = body.Name
		case "ops":
			n.Volatile.Ops = body.Name
		case "send":
			return n.Send("n0", observe(body.Name))
		case "reply":
			return n.Reply(msg, observe(body.Name))
		case "durable":
			n.Durable = observe(body.Name)
		case "volatile":
			n.Volatile.Value = observe(body.Name)
		case "background":
			background[body.Name]()
		default:
			observe(body.Name)
		}
		return nil
	})

	for _, early := range os.Args[1:] {
		background[early]()
	}
	if err := n.Run(); err != nil {
		log.Fatal(err)
	}
}
