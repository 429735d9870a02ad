// Asks Porcupine whether the history of each wallet is linearizable.
// It reads a request as JSON from standard input, and prints Ok, Illegal or Unknown for each wallet.
package main

import (
	"encoding/json"
	"log"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

// Version counts the changes, so that no state comes twice.
type wallet struct {
	Balance int64
	Version int64
}

type operation struct {
	Kind      string
	Amount    int64
	IsRefused bool
	After     wallet
	Call      int64
	Return    int64
}

type request struct {
	Initial   wallet
	TimeoutMs int64
	Wallets   map[string][]operation
}

func step(state, input, _ any) (bool, any) {
	next, asked := state.(wallet), input.(operation)
	isRefused := asked.Kind == "debit" && next.Balance < asked.Amount
	switch {
	case asked.Kind == "credit":
		next = wallet{next.Balance + asked.Amount, next.Version + 1}
	case asked.Kind == "debit" && !isRefused:
		next = wallet{next.Balance - asked.Amount, next.Version + 1}
	}
	return isRefused == asked.IsRefused && next == asked.After, next
}

func main() {
	var asked request
	decoder := json.NewDecoder(os.Stdin)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&asked); err != nil {
		log.Fatal(err)
	}
	model := porcupine.Model{Init: func() any { return asked.Initial }, Step: step}
	results := map[string]porcupine.CheckResult{}
	for name, operations := range asked.Wallets {
		history := make([]porcupine.Operation, len(operations))
		for index, one := range operations {
			history[index] = porcupine.Operation{Input: one, Call: one.Call, Return: one.Return}
		}
		results[name] = porcupine.CheckOperationsTimeout(model, history, time.Duration(asked.TimeoutMs)*time.Millisecond)
	}
	if err := json.NewEncoder(os.Stdout).Encode(results); err != nil {
		log.Fatal(err)
	}
}
