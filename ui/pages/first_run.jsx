// SPDX-License-Identifier: Apache-2.0
// Instead of the overview while there is no queue: a first program, and steps that tick themselves off.
import { Component, h } from "preact";
import { t } from "../lib/text.js";
import { Choice } from "../parts/basics.jsx";
import { DoneIcon, OpenIcon } from "../parts/icons.jsx";
import { tell } from "../parts/tray.jsx";

const programs = {
  python: {
    language: "Python", file: "send.py", install: "pip install pika", code: (host, port) => `import pika
channel = pika.BlockingConnection(pika.ConnectionParameters("${host}"${port === 5672 ? "" : `, ${port}`})).channel()
channel.queue_declare(queue="hello")
channel.basic_publish(exchange="", routing_key="hello", body="Hello World!")
channel.connection.close()`,
  },
  node: {
    language: "Node.js", file: "send.mjs", install: "npm install amqplib", code: (host, port) => `import amqp from "amqplib";
const connection = await amqp.connect("amqp://${host}:${port}");
const channel = await connection.createChannel();
await channel.assertQueue("hello", { durable: false });
channel.sendToQueue("hello", Buffer.from("Hello World!"));
await channel.close();
await connection.close();`,
  },
  java: {
    language: "Java", file: "Send.java", install: "com.rabbitmq:amqp-client", code: (host, port) => `import com.rabbitmq.client.*;
public class Send {
  public static void main(String[] args) throws Exception {
    ConnectionFactory factory = new ConnectionFactory();
    factory.setUri("amqp://${host}:${port}");
    try (Connection connection = factory.newConnection(); Channel channel = connection.createChannel()) {
      channel.queueDeclare("hello", false, false, false, null);
      channel.basicPublish("", "hello", null, "Hello World!".getBytes());
    }
  }
}`,
  },
  go: {
    language: "Go", file: "send.go", install: "go get github.com/rabbitmq/amqp091-go", code: (host, port) => `package main

import amqp "github.com/rabbitmq/amqp091-go"

func main() {
	connection, err := amqp.Dial("amqp://${host}:${port}")
	if err != nil {
		panic(err)
	}
	defer connection.Close()
	channel, _ := connection.Channel()
	channel.QueueDeclare("hello", false, false, false, false, nil)
	channel.Publish("", "hello", false, false, amqp.Publishing{Body: []byte("Hello World!")})
}`,
  },
};

const Step = ({ isDone, children }) => <li class={isDone ? "done" : ""}>{isDone ? <DoneIcon /> : <OpenIcon />}{children}</li>;

export class FirstRun extends Component {
  constructor(props) {
    super(props);
    this.state = { language: "python" };
    this.copy = async () => {
      await navigator.clipboard.writeText(this.text());
      tell(t("Copied"));
    };
  }

  port() {
    const amqp = (this.props.overview.listeners || []).find(({ protocol }) => protocol === "amqp");
    return amqp ? amqp.port : 5672;
  }

  text() {
    return programs[this.state.language].code(location.hostname, this.port());
  }

  render({ overview }, { language }) {
    const { language: title, file, install } = programs[language];
    return (
      <div class="first">
        <div>
          <h1>{t("The broker is running.")}<br />{t("Send your first message.")}</h1>
          <p>{t("Save this code as {file} and run it. The queue appears here right away.", { file })}</p>
          <ol class="steps">
            <Step isDone>{t("Listening on port {port}", { port: String(this.port()) })}</Step>
            <Step isDone={overview.churn_rates.connection_created > 0}>{t("First connection")}</Step>
            <Step isDone={overview.object_totals.queues > 0}>{t("First queue")}</Step>
            <Step isDone={overview.message_stats.publish > 0}>{t("First message")}</Step>
          </ol>
        </div>
        <div>
          <div class="sec">
            <Choice label={t("Programming language")} value={language} onChange={(one) => this.setState({ language: one })}
              choices={Object.keys(programs).map((one) => [one, programs[one].language])} />
            {navigator.clipboard && <div class="end"><button class="btn plain" onClick={this.copy}>{t("Copy")}</button></div>}
          </div>
          <pre tabIndex="0" aria-label={file}><code>{this.text()}</code></pre>
          <p class="hint">{t("Install the {language} client first: {command}", { language: title, command: <code>{install}</code> })}</p>
          <div class="bar gapped"><a class="btn" href="#/queues">{t("Add a queue here instead")}</a><a class="btn" href="#/definitions">{t("Import definitions")}</a></div>
        </div>
      </div>
    );
  }
}
