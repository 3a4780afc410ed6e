import { url, useGet } from "../api";
import type { StreamRecord } from "../model";
import { Await, Card, Table, href } from "../widgets";

interface Message {
  partition: number;
  offset: number;
  deliveries: number;
  reason: string;
  record: StreamRecord | null;
}

function DeadLetters({ topic, queue }: { topic: string; queue: string }) {
  return (
    <Card title={`Dead letters of ${queue}`}>
      <Await of={useGet<{ messages: Message[] }>(url`/queues/${topic}/${queue}/dead`)}>
        {({ messages }) => (
          <Table
            columns={["Partition", "Offset", "Deliveries", "Reason", "Message"]}
            rows={messages.map((one) => [one.partition, one.offset, one.deliveries, one.reason, one.record?.value])}
          />
        )}
      </Await>
    </Card>
  );
}

export function Queues({ topic, chosen }: { topic: string; chosen?: string }) {
  const loaded = useGet<{ queues: { name: string; waiting: number; given: number; postponed: number; dead: number }[] }>(
    url`/queues/${topic}`,
    5000,
  );
  return (
    <>
      <Card title="Queues">
        <Await of={loaded}>
          {({ queues }) => (
            <Table
              columns={["Queue", "Waiting", "In flight", "Delayed", "Dead letters"]}
              rows={queues.map((one) => [
                <a href={href("topics", { name: topic, queue: one.name })}>{one.name}</a>,
                one.waiting,
                one.given,
                one.postponed,
                one.dead,
              ])}
            />
          )}
        </Await>
      </Card>
      {chosen && <DeadLetters topic={topic} queue={chosen} />}
    </>
  );
}
