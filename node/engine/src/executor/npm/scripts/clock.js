// Starts the clock of a Node.js process at SOURCE_DATE_EPOCH, because many builds write the year or the day into a banner.
const seconds = Number(process.env.SOURCE_DATE_EPOCH);
if (seconds > 0) {
  const realNow = Date.now;
  const offset = realNow() - seconds * 1000;
  const now = () => realNow() - offset;
  Date.now = now;
  global.Date = new Proxy(Date, {
    construct: (target, values, kind) => Reflect.construct(target, values.length > 0 ? values : [now()], kind),
    apply: (target) => new target(now()).toString(),
  });
  // Libraries recognise a date by comparing these two.
  Date.prototype.constructor = Date;
}
