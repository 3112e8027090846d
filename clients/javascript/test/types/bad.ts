// Every line after a mark must be a type error. If it is not, the compiler reports the mark.

import NexaClient from 'nexaclient';

interface User { name: string; age: number; address: { city: string }; tags: string[] }

const db = new NexaClient();
const users = db.collection<User>('users');

// @ts-expect-error a port is a number
new NexaClient({ port: '6970' });
// @ts-expect-error no such option
new NexaClient({ prot: 1 });
// @ts-expect-error no such read preference
new NexaClient({ readPreference: 'closest' });
// @ts-expect-error a field is missing
users.insertOne({ name: 'x' });
// @ts-expect-error a field of the wrong type
users.insertOne({ name: 'x', age: '3', address: { city: '' }, tags: [] });
// @ts-expect-error a condition of the wrong type
users.find({ age: 'old' });
// @ts-expect-error an operand of the wrong type
users.find({ age: { $gte: 'x' } });
// @ts-expect-error a list in place of a value
users.find({ age: { $gt: [1] } });
// @ts-expect-error a value in place of a list
users.find({ name: { $in: 'x' } });
// @ts-expect-error no such operator
users.find({ age: { $frob: 1 } });
// @ts-expect-error an element of the wrong type
users.find({ tags: { $elemMatch: { $eq: 3 } } });
// @ts-expect-error a pattern is text or a RegExp
users.find({ name: { $regex: 1 } });
// @ts-expect-error no such type
users.find({ name: { $type: 'text' } });
// @ts-expect-error no such field
users.find({ nome: 'x' });
// @ts-expect-error no such path
users.find({ 'address.street': 'x' });
// @ts-expect-error a path of the wrong type
users.find({ 'address.city': 3 });
// @ts-expect-error no such field in $or
users.find({ $or: [{ nome: 'x' }] });
// @ts-expect-error no such field to sort by
users.find({}, { sort: { nome: 1 } });
// @ts-expect-error no such direction
users.find({}, { sort: { age: 2 } });
// @ts-expect-error no such option
users.find({}, { limt: 2 });
// @ts-expect-error the key cannot be changed
users.updateOne({ _id: 'x' }, { _id: 'y' });
// @ts-expect-error no such field
users.updateOne({ _id: 'x' }, { $set: { nome: 'x' } });
// @ts-expect-error an operator that there is not
users.updateOne({ _id: 'x' }, { $add: { age: 1 } });
// @ts-expect-error numbers count
users.updateOne({ _id: 'x' }, { $inc: { age: 'one' } });
// @ts-expect-error an element of another type
users.updateOne({ _id: 'x' }, { $push: { tags: 5 } });
// @ts-expect-error no fields beside operators
users.updateOne({ _id: 'x' }, { $inc: { age: 1 }, name: 'x' });
// @ts-expect-error neither before nor after
users.findOneAndUpdate({}, { age: 1 }, { returnDocument: 'during' });
// @ts-expect-error no such field
users.distinct('nome');
// @ts-expect-error no such field
users.watch({ filters: { nome: 'x' } });
// @ts-expect-error a filter is no key
db.get('users', { email: 'a@b.c' });
// @ts-expect-error it may be null
users.findOne({ _id: 'x' }).then((user) => user.name);
// @ts-expect-error an offset is a string
users.channel('web').then((channel) => channel.advance(7));
// @ts-expect-error the collection of the channel takes only its own documents
users.channel('web').then((channel) => channel.insert({ logins: 1 }));
// @ts-expect-error an operation of bulkWrite needs a filter
users.bulkWrite([{ updateMany: { update: { age: 1 } } }]);
// @ts-expect-error an event that is never told
db.on('error', () => {});
// @ts-expect-error a document has no id of its own
users.findOne().then((user) => user?.id);
// @ts-expect-error all documents are {}
users.deleteMany();
const numbered = db.collection<{ _id: number; n: number }>('numbered');
// @ts-expect-error the generated key would be a string
numbered.insertOne({ n: 1 });
// @ts-expect-error a key of another type
numbered.insertOne({ _id: 'a', n: 1 });
// @ts-expect-error an upsert without a key generates a string
numbered.updateOne({ n: 1 }, { n: 2 }, { upsert: true }).then(({ upsertedId }) => upsertedId?.toFixed());
const rows = new NexaClient({ verbatim: true }).collection<{ n: number }>('rows');
// @ts-expect-error a verbatim document has no times
rows.findOne().then((row) => row?._created_at);
// @ts-expect-error a verbatim client generates ObjectIds
rows.insertOne({ n: 1 }).then(({ insertedId }) => insertedId.length);
